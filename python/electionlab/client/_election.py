"""The election itself, which is the same on etcd and on ZooKeeper.

Each campaign has one thread, which joins the queue, renews the lease, waits for its turn and leaves
the queue again. A lease is never used for a second campaign. So whatever request is lost, a key
that is no longer wanted is no longer renewed, and blocks the others for at most one TTL.

Source: etcd 3.5, client/v3/concurrency; client-go, tools/leaderelection; ZooKeeper Recipes and
Solutions, Leader Election; Kleppmann, How to do distributed locking, 2016, for the token.
"""

from __future__ import annotations

import abc
import contextlib
import inspect
import math
import os
import socket
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from typing import TYPE_CHECKING, ClassVar, Literal, TypeVar

from ._errors import (
    ClosedError,
    ElectionError,
    HandshakeError,
    KeyGoneError,
    NotLeaderError,
    RefusedError,
    UnavailableError,
)
from ._service import Backoff, Entry, Leader, Service, log, now_s
from ._settings import File, make_settings, seconds

if TYPE_CHECKING:
    import ssl

    from typing_extensions import Self

T = TypeVar("T")
Reason = Literal["resigned", "expired", "deleted", "error"]
Callback = Callable[["Leadership"], object]

#: A leader gives up this share of the TTL before the servers can let its lease expire. That allows
#: for clocks that run at different rates, and gives the leader time to stop its work.
SAFETY_MARGIN = 0.1
#: ZooKeeper drops the connection of a client that sends more than 1 MiB.
MAX_VALUE_BYTES = 1_000_000
#: Windows delivers Ctrl-C only between waits, so no single wait is longer than this.
_WAIT_SLICE_S = 0.5


def _wait(event: threading.Event, until_s: float = math.inf) -> bool:
    """Waits for an event until a time on the clock `now_s`, and returns whether it is set."""
    while not event.is_set() and (left_s := until_s - now_s()) > 0:
        event.wait(min(left_s, _WAIT_SLICE_S))
    return event.is_set()


def _deadline(timeout_s: float | None, *, zero: bool = False) -> float:
    if timeout_s is None:
        return math.inf
    return now_s() + seconds("timeout_s", timeout_s, zero=zero)


def _valid_until_s(entry: Entry) -> float:
    return entry.valid_from_s + entry.ttl_s * (1 - SAFETY_MARGIN)


class Lost:
    """Tells whether a leadership has ended. It is read like a `threading.Event`.

    Its methods read the clock themselves. So they are right immediately after a pause of the
    process, and while the client's threads are blocked.
    """

    def __init__(self, leadership: Leadership) -> None:
        self._leadership = leadership

    def is_set(self) -> bool:
        """Returns whether the leadership has ended. Once it is true, it stays true."""
        return self._leadership.reason is not None

    def wait(self, timeout: float | None = None) -> bool:
        """Waits until the leadership ends or ``timeout`` seconds pass, and returns `is_set`."""
        until_s = math.inf if timeout is None else now_s() + timeout
        while not self.is_set():
            if now_s() >= until_s:
                return False
            _wait(self._leadership._end_event, min(until_s, self._leadership._until_s))
        return True

    def __bool__(self) -> bool:
        return self.is_set()


class Leadership:
    """One period in which this contender leads. `Election.campaign` and `Election.lead` make it.

    Attributes:
        name: The contender's name.
        token: The fencing token, which is higher than that of every earlier leader. It is the
            create revision of the leader's key in etcd, or the czxid of its znode in ZooKeeper.
        ttl_s: The TTL or session timeout that the servers granted, in seconds.
        lost: Set when the leadership ends, for whatever reason. ``lost.is_set()`` asks, and
            ``lost.wait(timeout)`` waits for at most that many seconds and then asks.
    """

    def __init__(self, election: Election, entry: Entry) -> None:
        self.name = election.name
        self.token = entry.token
        self.ttl_s = entry.ttl_s
        self.lost = Lost(self)
        self._election = election
        self._entry = entry
        self._until_s = _valid_until_s(entry)
        self._reason: Reason | None = None
        self._end_event = threading.Event()
        self._lock = threading.RLock()

    def __repr__(self) -> str:
        return f"Leadership(name={self.name!r}, token={self.token}, reason={self.reason!r})"

    @property
    def reason(self) -> Reason | None:
        """Why the leadership ended, or None while it lasts.

        "resigned" follows `Election.resign` or `Election.close`. "expired" means that the lease
        was not renewed in time. "deleted" means that the servers no longer have the leader's key.
        "error" means that the servers refused a renewal, and the log says why.
        """
        self._update()
        return self._reason

    @property
    def remaining_s(self) -> float:
        """The seconds until `lost` is set if no further renewal succeeds, or 0 after the end."""
        return 0.0 if self.reason else max(0.0, self._until_s - now_s())

    def put(self, key: str, value: str | bytes) -> None:
        """Writes a value to etcd or ZooKeeper, which accept it only while this leadership lasts.

        A request that fails is retried. `Election.get` reads the value.

        Args:
            key: Any key or znode path, such as "/jobs/backup/progress". Missing parent znodes are
                created.
            value: At most 1,000,000 bytes. A string is stored as UTF-8.

        Raises:
            NotLeaderError: The leadership has ended. If the reply to an attempt was lost, that
                attempt may have taken effect, but only before the next leader was elected.
            RefusedError: The servers do not allow this user to write this key.
            UnavailableError: The servers renewed the lease but took no write for a whole TTL, for
                example because their disks are full.
            ValueError: The key or the value is not allowed.
        """
        election = self._election
        election._check_key("key", key)
        data = value.encode() if isinstance(value, str) else value
        if not isinstance(data, bytes) or len(data) > MAX_VALUE_BYTES:
            shown = f"{len(data):,} bytes" if isinstance(data, bytes) else type(data).__name__
            raise ValueError(
                f"value=<{shown}>: must be a string or bytes, of at most {MAX_VALUE_BYTES:,} bytes"
            )

        def attempt() -> bool:
            while not self.lost.is_set():
                if self._entry.put(key, data):
                    return True
            return False

        try:
            if election._retry(f"writing {key}", attempt, self.ttl_s, stop=self.lost.wait):
                return
        except KeyGoneError:
            self._update("deleted")
        except (UnavailableError, ClosedError):
            if not self.lost.is_set():
                raise
        raise NotLeaderError(
            f"{self.name} cannot write {key}, because its leadership of {election.path} with token "
            f"{self.token} has ended ({self.reason})"
        )

    def _update(self, end: Reason | None = None, *, until_s: float | None = None) -> None:
        """Ends the leadership if its time is up, and otherwise ends or extends it as asked."""
        with self._lock:
            if self._reason is not None:
                return
            self._reason = "expired" if now_s() >= self._until_s else end
            if self._reason is None:
                self._until_s = until_s or self._until_s
                return
        self._end_event.set()
        report = log.info if self._reason == "resigned" else log.warning
        report("%s: stopped leading (%s)", self._election._label, self._reason)


class _Campaign:
    """One attempt to become leader, and the leadership that follows it."""

    def __init__(self, election: Election, service: Service, previous: _Campaign | None) -> None:
        self.leadership: Leadership | None = None
        self.error: Exception | None = None
        #: Why the contender does not lead yet, for the message of a timeout.
        self.status = "the servers have not answered yet"
        self.decided = threading.Event()
        self.withdrawn = threading.Event()
        self._election = election
        self._service = service
        self._previous_campaign = previous
        self._change_event = threading.Event()
        self._release_event = threading.Event()
        self._finish_event = threading.Event()
        self._callbacks: list[threading.Thread] = []
        self._callback_failed = False
        self._thread = self._new_thread("campaign", self._run)
        try:
            self._thread.start()
        except BaseException:
            # After Ctrl-C the thread may be running, but nobody would ever stop it.
            self.withdraw()
            raise

    def _new_thread(self, name: str, target: Callable[[], None]) -> threading.Thread:
        # A daemon thread cannot keep a process alive, and leading, after its main thread has died.
        return threading.Thread(target=target, name=f"electionlab {name}", daemon=True)

    @property
    def active(self) -> bool:
        """Whether the contender is waiting or leading."""
        if self.leadership is not None:
            return not self.leadership.lost.is_set()
        return not self.decided.is_set()

    # --- the campaign's thread --------------------------------------------------------------------

    def _run(self) -> None:
        try:
            if self._previous_campaign is not None:
                self._previous_campaign.join()
                if self._previous_campaign._callback_failed:
                    # A callback that always fails must not make a loop flood the servers.
                    self.withdrawn.wait(1)
                self._previous_campaign = None
            while self.active:
                with contextlib.closing(
                    self._service.entry(self._election.name, self._change_event)
                ) as entry:
                    self._contend(entry)
        except Exception as error:
            self._fail(error)
        finally:
            self._finish_event.set()

    def _contend(self, entry: Entry) -> None:
        try:
            self._hold_entry(entry)
        except KeyGoneError:
            if self.leadership is not None:
                self.leadership._update("deleted")
            elif entry.token:
                log.warning("%s: its key is gone, so it joins again", self._election._label)
        except Exception as error:
            self._fail(error)
        if self.leadership is not None:
            # Keep the key while the former leader stops its work, for as long as the lease lasts.
            _wait(self._release_event, entry.valid_from_s + entry.ttl_s)
        election = self._election
        try:
            election._retry("leaving the queue", entry.leave, entry.ttl_s or election.ttl_s)
        except ElectionError as error:
            log.warning("%s: its key is left to expire: %s", election._label, str(error))

    def _hold_entry(self, entry: Entry) -> None:
        """Keeps an entry in the queue, until the campaign ends or the lease may have expired."""
        election = self._election
        backoff = Backoff(f"{election._label}: a request", election._settings.timeout_s)
        while self.active:
            if entry.token and self.leadership is None:
                if now_s() >= _valid_until_s(entry):
                    log.warning("%s: its lease ran out, so it joins again", election._label)
                    return
                self.status = f"{len(entry.ahead)} ahead of it in the queue"
                if not entry.ahead:
                    self._start_leading(entry)
            try:
                if not entry.token:
                    entry.join()
                    election._report_ttl(entry.ttl_s)
                    if entry.ahead:
                        log.info("%s: waiting, with %d ahead", election._label, len(entry.ahead))
                    self._record_renewal(entry)
                elif now_s() >= entry.renew_at_s:
                    entry.renew()
                    self._record_renewal(entry)
                elif _wait(self._change_event, entry.renew_at_s) and self.active:
                    self._change_event.clear()
                    entry.refresh()
                else:
                    continue
                backoff.succeeded()
            except UnavailableError as error:
                self.status = str(error)
                self._change_event.set()
                self.withdrawn.wait(backoff.failed(error))

    def _record_renewal(self, entry: Entry) -> None:
        if self.leadership is not None:
            self.leadership._update(until_s=_valid_until_s(entry))
        extra = {"renewal_sent_s": entry.sent_s}
        log.debug("%s: renewed its lease", self._election._label, extra=extra)

    def _start_leading(self, entry: Entry) -> None:
        with self._election._lock:
            if self.withdrawn.is_set():
                return
            self.leadership = Leadership(self._election, entry)
            self.decided.set()
            self._start_callbacks(self.leadership)
        log.info("%s: started leading with token %d", self._election._label, entry.token)

    def _fail(self, error: Exception) -> None:
        if self.decided.is_set():
            log.error("%s: the campaign failed", self._election._label, exc_info=error)
        if self.leadership is not None:
            self.leadership._update("error")
        self.error = error
        self.decided.set()

    # --- callbacks --------------------------------------------------------------------------------

    def _start_callbacks(self, leadership: Leadership) -> None:
        on_started, on_stopped = self._election._callbacks
        if on_started is None and on_stopped is None:
            return

        def call(callback: Callback | None) -> None:
            try:
                if callback is not None:
                    callback(leadership)
            except BaseException:
                # A leader whose work has failed must not keep the others from doing it.
                log.exception("%s: a callback failed, so it resigns", self._election._label)
                self._callback_failed = True
                self.withdraw()

        def wait_and_stop() -> None:
            # A short `on_started` returns before `on_stopped` is called. One that does the leader's
            # work must not delay `on_stopped`, which may be what ends it.
            starter.join(leadership.ttl_s * SAFETY_MARGIN / 2)
            leadership.lost.wait()
            call(on_stopped)

        starter = self._new_thread("on_started_leading", lambda: call(on_started))
        self._callbacks = [starter, self._new_thread("on_stopped_leading", wait_and_stop)]
        for thread in self._callbacks:
            thread.start()

    # --- called by other threads ------------------------------------------------------------------

    def withdraw(self) -> None:
        """Ends the campaign, waits for the callbacks, and then lets the thread delete the key."""
        with self._election._lock:
            self.withdrawn.set()
            self.decided.set()
        if self.leadership is not None:
            self.leadership._update("resigned")
        self._change_event.set()
        if self.leadership is not None and threading.current_thread() not in self._callbacks:
            until_s = now_s() + self.leadership.ttl_s
            for thread in self._callbacks:
                thread.join(max(0.0, until_s - now_s()))
                if thread.is_alive():
                    log.warning("%s: the thread %r still runs", self._election._label, thread.name)
        self._release_event.set()

    def join(self, timeout_s: float | None = None) -> None:
        """Waits until the thread has left the queue and ended."""
        if _wait(self._finish_event, _deadline(timeout_s)):
            self._thread.join()


class Election(abc.ABC):
    """One contender in one election. Create an `EtcdElection` or a `ZooKeeperElection`.

    Use it in a ``with`` statement, which calls `connect` and `close`. Any thread may call any
    method, but the object runs only one campaign at a time.

    Args:
        endpoints: The servers as "host:port", in a list or separated by commas. If one fails, the
            client moves to the next.
        path: The name of the election, such as "/jobs/backup". Elections with different paths
            are independent, even if one path begins with the other.
        name: What `leader` calls this contender. The default is the host's name and the process
            id. Names need not be unique.
        ttl_s: The TTL of the lease, or the session timeout, in seconds. A crashed leader is
            replaced after about this time. If the servers grant another value, the client uses
            that one and logs a warning.
        on_started_leading: Called with the `Leadership` when it starts, in a thread of its own. It
            may do the leader's work until ``leadership.lost`` is set. If it raises, the error is
            logged, the leader resigns, and its next campaign starts a second late.
        on_stopped_leading: Called with the `Leadership` when it ends, in another thread.
        user: The user of etcd, or of ZooKeeper's digest scheme.
        password: That user's password.
        ca_file: A PEM file of the authorities that may sign the servers' certificates. The default
            is those of the operating system. Each of the last four arguments turns TLS on.
        cert_file: A PEM file with this client's certificate.
        key_file: A PEM file with the key of that certificate, unless ``cert_file`` includes it.
        ssl_context: Takes the place of these three files, for any other TLS settings.
        connect_timeout_s: How long `connect`, `leader` and `get` retry, in seconds. They try each
            endpoint at least once, which can take longer.

    Raises:
        ValueError: An argument is not allowed, or a file cannot be read.
    """

    #: The URL schemes of an endpoint without and with TLS.
    _schemes: ClassVar[tuple[str, str]]

    def __init__(
        self,
        endpoints: str | Iterable[str],
        path: str,
        *,
        name: str | None = None,
        ttl_s: float = 10,
        on_started_leading: Callback | None = None,
        on_stopped_leading: Callback | None = None,
        user: str | None = None,
        password: str | None = None,
        ca_file: File | None = None,
        cert_file: File | None = None,
        key_file: File | None = None,
        ssl_context: ssl.SSLContext | None = None,
        connect_timeout_s: float = 5,
    ) -> None:
        self.path = path.rstrip("/") or path if isinstance(path, str) else path
        self._check_key("path", self.path)
        if name is not None and not (isinstance(name, str) and 0 < len(name) <= 1000):
            raise ValueError(f"name={name!r}: must be a string of 1 to 1,000 characters")
        self.name = name or f"{socket.gethostname()}-{os.getpid()}"
        self.ttl_s = self._check_ttl(seconds("ttl_s", ttl_s))
        self._connect_timeout_s = seconds("connect_timeout_s", connect_timeout_s)
        self._callbacks = (
            _check_callback("on_started_leading", on_started_leading),
            _check_callback("on_stopped_leading", on_stopped_leading),
        )
        self._settings = make_settings(
            endpoints,
            self._schemes,
            # A leader must have time to give up on a silent server and renew on the next one.
            timeout_s=min(5.0, max(0.25, self.ttl_s / 4)),
            user=user,
            password=password,
            ca_file=ca_file,
            cert_file=cert_file,
            key_file=key_file,
            ssl_context=ssl_context,
        )
        self._label = f"{self.name} in {self.path}"
        self._granted_ttl_s = self.ttl_s
        self._service: Service | None = None
        self._campaign: _Campaign | None = None
        self._observers: set[threading.Event] = set()
        self._close_event = threading.Event()
        self._lock = threading.RLock()
        self._connect_lock = threading.RLock()

    def __repr__(self) -> str:
        endpoints = ",".join(map(str, self._settings.endpoints))
        return f"{type(self).__name__}({endpoints!r}, {self.path!r}, name={self.name!r})"

    @abc.abstractmethod
    def _open(self, on_change: Callable[[], None]) -> Service:
        """Returns a new connection, which calls ``on_change`` when the leader may have changed."""

    @abc.abstractmethod
    def _check_key(self, parameter: str, key: str) -> None:
        """Raises ValueError unless the servers allow this key."""

    @abc.abstractmethod
    def _check_ttl(self, ttl_s: float) -> float:
        """Returns the TTL, or raises ValueError if the servers cannot be asked for it."""

    # --- connecting and closing -------------------------------------------------------------------

    def connect(self) -> Self:
        """Connects, logs in and reads the election once. The other methods call this if needed.

        Returns:
            This object.

        Raises:
            UnavailableError: No endpoint answered within ``connect_timeout_s``.
            RefusedError: A password or a certificate is wrong, or the user may not read the path.
            ClosedError: `close` has been called.
        """
        self._connected_service()
        return self

    def _connected_service(self) -> Service:
        with self._connect_lock:
            self._check_open()
            if self._service is None:
                service = self._open(self._wake_observers)
                try:
                    self._retry_read("connecting", service.leader, first=True)
                except BaseException:
                    service.close()
                    raise
                self._service = service
            return self._service

    def close(self) -> None:
        """Resigns, ends all iterators of `observe`, and stops all threads and connections.

        It takes a few round trips, or about one TTL if no server answers. Calling it again does
        nothing.
        """
        with self._lock:
            self._close_event.set()
        self._wake_observers()
        self.resign()
        with self._connect_lock:
            if self._service is not None:
                self._service.close()

    def __enter__(self) -> Self:
        return self.connect()

    def __exit__(self, *exception: object) -> None:
        self.close()

    def _check_open(self) -> None:
        if self._close_event.is_set():
            raise ClosedError(f"{self!r} is closed")

    # --- running for election ---------------------------------------------------------------------

    def campaign(self, timeout_s: float | None = None) -> Leadership:
        """Joins the queue of contenders, and waits until this one leads.

        Outages are retried and logged. A contender whose lease ends while it waits joins the queue
        again at the end. If this method raises, the contender has left the queue, or is still
        trying to leave it in the background.

        Args:
            timeout_s: The longest wait in seconds, from when the first connection has been made.
                By default there is no limit.

        Returns:
            The leadership, which lasts until it is lost or `resign` is called.

        Raises:
            TimeoutError: The contender was not elected in time. The message says why.
            RefusedError: The servers do not allow this user to write below the path.
            NotLeaderError: Another thread called `resign`.
            ClosedError: Another thread called `close`.
            ElectionError: This object is already waiting or leading, or `connect` failed.
        """
        return self._win_campaign(timeout_s)[1]

    def _win_campaign(self, timeout_s: float | None) -> tuple[_Campaign, Leadership]:
        _deadline(timeout_s)
        service = self._connected_service()
        until_s = _deadline(timeout_s)
        previous = self._campaign
        if previous is not None and not previous.active:
            previous.withdraw()
        with self._lock:
            self._check_open()
            if self._campaign is not None and self._campaign.active:
                raise ElectionError(
                    f"{self!r} is already waiting or leading; resign first, or give each contender "
                    "an object of its own"
                )
            campaign = self._campaign = _Campaign(self, service, self._campaign)
        try:
            if not _wait(campaign.decided, until_s):
                raise TimeoutError(
                    f"{self._label} was not elected within {timeout_s:g} s: {campaign.status}"
                )
            self._check_open()
            if campaign.leadership is None:
                raise campaign.error or NotLeaderError(f"{self._label} resigned while it waited")
        except BaseException:
            campaign.withdraw()
            # An outage must not make the caller wait much longer than it asked for.
            campaign.join(timeout_s=1)
            raise
        return campaign, campaign.leadership

    @contextlib.contextmanager
    def lead(self, timeout_s: float | None = None) -> Iterator[Leadership]:
        """Calls `campaign` at the start of a ``with`` block, and `resign` at its end.

        The block is not interrupted when the leadership is lost, so it must check
        ``leadership.lost``. The argument and the errors are those of `campaign`.
        """
        campaign, leadership = self._win_campaign(timeout_s)
        try:
            yield leadership
        finally:
            campaign.withdraw()
            campaign.join()

    def resign(self) -> None:
        """Steps down or leaves the queue, so that the next contender can lead at once.

        It sets ``leadership.lost``, waits up to one TTL for the callbacks to return, and then
        deletes this contender's key. If no server answers for one TTL, it logs a warning and leaves
        the key to expire. A contender that neither waits nor leads has nothing to do.
        """
        if (campaign := self._campaign) is not None:
            campaign.withdraw()
            campaign.join()

    def _report_ttl(self, granted_s: float) -> None:
        if not math.isclose(granted_s, self._granted_ttl_s, abs_tol=0.002):
            self._granted_ttl_s = granted_s
            log.warning(
                "%s: asked for a TTL of %g s, but the servers granted %g s",
                *(self._label, self.ttl_s, granted_s),
            )

    # --- reading ----------------------------------------------------------------------------------

    def leader(self) -> Leader | None:
        """Asks the servers who leads, and returns None if there is no contender.

        A leader that has crashed is reported until its lease expires. To decide whether this
        process may act, use ``leadership.lost`` instead.

        Raises:
            UnavailableError: No endpoint answered within ``connect_timeout_s``.
        """
        return self._retry_read("reading the leader", self._connected_service().leader)

    def get(self, key: str) -> bytes | None:
        """Reads a value that `Leadership.put` wrote, or returns None if the key does not exist.

        Raises:
            UnavailableError: No endpoint answered within ``connect_timeout_s``.
            RefusedError: The servers do not allow this user to read this key.
        """
        self._check_key("key", key)
        service = self._connected_service()
        return self._retry_read(f"reading {key}", lambda: service.get(key))

    def observe(self, timeout_s: float | None = None) -> Iterator[Leader | None]:
        """Yields the current leader and then each change, without running for election.

        None means that there is no contender. A leader that comes and goes between two reads is
        skipped. An outage is retried and logged, and yields nothing.

        Args:
            timeout_s: The iterator ends after this many seconds. By default it ends at `close`.

        Raises:
            UnavailableError: The time ended before the servers had answered even once.
        """
        _deadline(timeout_s, zero=True)
        return self._observe(self._connected_service(), _deadline(timeout_s, zero=True))

    def _observe(self, service: Service, until_s: float) -> Iterator[Leader | None]:
        changed = threading.Event()
        backoff = Backoff(f"{self._label}: observing", self._settings.timeout_s)
        seen: list[Leader | None] = []
        self._observers.add(changed)
        try:
            while True:
                changed.clear()
                if self._close_event.is_set():
                    return
                try:
                    leader = service.leader(watch=True)
                except ClosedError:
                    return
                except UnavailableError as error:
                    if not seen and now_s() >= until_s:
                        raise
                    self._close_event.wait(backoff.failed(error))
                else:
                    backoff.succeeded()
                    if seen != [leader]:
                        seen = [leader]
                        yield leader
                    # Read again now and then, because a watch is also silent if its connection is.
                    _wait(changed, min(until_s, now_s() + self.ttl_s / 3))
                if seen and now_s() >= until_s:
                    return
        finally:
            self._observers.discard(changed)

    def _wake_observers(self) -> None:
        for changed in self._observers.copy():
            changed.set()

    # --- retrying ---------------------------------------------------------------------------------

    def _retry_read(self, activity: str, attempt: Callable[[], T], *, first: bool = False) -> T:
        try:
            return self._retry(
                activity, attempt, self._connect_timeout_s, stop=self._close_event.wait, first=first
            )
        except UnavailableError:
            self._check_open()
            raise

    def _retry(
        self,
        activity: str,
        attempt: Callable[[], T],
        limit_s: float,
        *,
        stop: Callable[[float], object] = time.sleep,
        first: bool = False,
    ) -> T:
        """Repeats an attempt for ``limit_s``, and until each endpoint has been tried.

        ``stop`` makes each pause, and ends the attempts by returning true. ``first`` says that this
        is the first connection, at which a failed handshake is the user's mistake.
        """
        until_s = now_s() + limit_s
        backoff = Backoff(f"{self._label}: {activity}", self._settings.timeout_s)
        problems: dict[str, UnavailableError] = {}
        while True:
            try:
                result = attempt()
            except UnavailableError as error:
                problems[str(error)] = error
                tried_all = backoff.failures + 1 >= len(self._settings.endpoints)
                refused = first and any(isinstance(e, HandshakeError) for e in problems.values())
                if (tried_all and (refused or now_s() >= until_s)) or stop(backoff.failed(error)):
                    kind = RefusedError if refused else UnavailableError
                    text = "; ".join(list(problems)[-9:])
                    if first and "; check" not in text:
                        text += "; check the address, and whether it needs TLS or a certificate"
                    raise kind(f"{self._label}: {activity} failed: {text}") from None
            else:
                backoff.succeeded()
                return result


def _check_callback(parameter: str, callback: Callback | None) -> Callback | None:
    fits = not inspect.iscoroutinefunction(callback)
    try:
        # Otherwise a wrong `on_stopped_leading` would fail only when it is needed.
        inspect.signature(callback).bind(None)  # type: ignore[arg-type]
    except TypeError:
        fits = False
    except ValueError:
        pass  # Some built-in functions have no signature.
    if callback is not None and not fits:
        raise ValueError(
            f"{parameter}={callback!r}: must be a function that takes the leadership, and not an "
            "async one"
        )
    return callback
