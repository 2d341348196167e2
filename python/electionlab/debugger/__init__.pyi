# The names of this package. lazy_loader reads this file, as editors and type checkers do.

from .display import html_of as html_of
from .display import show as show
from .display import write_html as write_html
from .display import write_runs as write_runs
from .display import write_stories as write_stories
from .session import Session as Session
