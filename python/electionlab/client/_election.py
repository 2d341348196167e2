"""The election itself, which is the same on etcd and on ZooKeeper.

Each connected election has one thread, which runs its campaigns in turn: it joins the queue, renews
the lease, waits for its turn and leaves the queue again. A lease is never used for a second
campaign. So whatever request is lost, a key that is no longer wanted is no longer renewed, and
blocks the others for at most one TTL.

This module shares no lock between threads, because a signal handler or a fork can come at any line.
Where two threads race, each writes its own change first and then reads the other's, so at least one
of them sees both.

Source: etcd 3.5, client/v3/concurrency; client-go, tools/leaderelection; ZooKeeper Recipes and
Solutions, Leader Election; Kleppmann, How to do distributed locking, 2016, for the token.
"""

from __future__ import annotations

import abc
import atexit
import contextlib
import itertools
import math
import os
import socket
import sys
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from typing import TYPE_CHECKING, Any, ClassVar, Literal, TypeVar

from ._errors import (
    ClosedError,
    ElectionError,
    HandshakeError,
    KeyGoneError,
    NotLeaderError,
    RefusedError,
    UnavailableError,
)
from ._fork import check_process, stay_in
from ._service import Backoff, Entry, Leader, LongWait, Service, log, now_s
from ._settings import File, make_settings, seconds
from ._waiting import SLICE_S, Flag, Waits, in_signal_handler, run, run_async

if TYPE_CHECKING:
    import ssl

    from typing_extensions import Self

T = TypeVar("T")
Reason = Literal["resigned", "expired", "deleted", "rival", "forked", "error"]

#: A leader gives up this share of the TTL before the servers can let its lease expire. That allows
#: for clocks that run at different rates, and gives the leader time to stop its work.
SAFETY_MARGIN = 0.1
#: ZooKeeper drops the connection of a client that sends more than 1 MiB.
MAX_VALUE_BYTES = 1_000_000


def _limit_s(timeout_s: float | None) -> float:
    return math.inf if timeout_s is None else seconds("timeout_s", timeout_s, zero=True)


def _caller() -> tuple[int, object]:
    """Returns the current thread's id, and its asyncio task or None."""
    with contextlib.suppress(KeyError, AttributeError, RuntimeError):
        # Importing asyncio would slow down the start of programs that do not use it.
        return threading.get_ident(), sys.modules["asyncio"].current_task()
    return threading.get_ident(), None


def _valid_until_s(entry: Entry) -> float:
    return entry.valid_from_s + entry.ttl_s * (1 - SAFETY_MARGIN)


class Lost:
    """Tells whether a leadership has ended. It is read like a `threading.Event`.

    Its methods read the clock themselves. So they are right immediately after a pause of the
    process or a sleep of the machine, and while the client's threads are blocked.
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
            self._leadership._ended.wait(min(until_s, self._leadership._until_s) - now_s())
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
        self._pid = os.getpid()
        #: Several threads may add a reason at once, and the first one counts.
        self._reasons: list[Reason] = []
        self._ended = Flag()

    def __repr__(self) -> str:
        return f"Leadership(name={self.name!r}, token={self.token}, reason={self.reason!r})"

    @property
    def reason(self) -> Reason | None:
        """Why the leadership ended, or None while it lasts.

        "resigned" follows `Election.resign` or `Election.close`. "expired" means that the lease
        was not renewed in time. "deleted" means that the servers no longer have the leader's key.
        "rival" means that a contender of another library has appeared, which ignores this one.
        "forked" is what a forked child sees, while its parent goes on leading. "error" means an
        unexpected error, which is in the log.
        """
        if os.getpid() != self._pid:
            self._reasons = self._reasons or ["forked"]
        self._update()
        return self._reasons[0] if self._reasons else None

    @property
    def remaining_s(self) -> float:
        """The seconds until `lost` is set if no further renewal succeeds, or 0 after the end."""
        return 0.0 if self.reason else max(0.0, self._until_s - now_s())

    @property
    def _grace_s(self) -> float:
        """Half of the safety margin is for the work to stop, and half for clocks that differ."""
        return self.ttl_s * SAFETY_MARGIN / 2

    def put(self, key: str, value: str | bytes) -> None:
        """Writes a value to etcd or ZooKeeper, which accept it only while this leadership lasts.

        A request that fails is retried. `Election.get` reads the value.

        Args:
            key: Any key or znode path that is not below the election's path, such as
                "/progress/backup". Missing parent znodes are created.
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
        if key.startswith(f"{election.path}/"):
            raise ValueError(
                f"key={key!r}: must not be below {election.path}, because other libraries take "
                "every key there for a contender, and wait for it forever"
            )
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
        if reason := "expired" if now_s() >= self._until_s else end:
            if not self._reasons:
                self._reasons.append(reason)
                self._ended.set()
        elif until_s is not None and self._reasons[:1] in ([], ["resigned"]):
            self._until_s = until_s


class _Campaign:
    """One attempt to become leader, and the leadership that follows it."""

    def __init__(self, election: Election, timeout_s: float | None) -> None:
        self.leadership: Leadership | None = None
        #: The thread and the task whose ``with`` block keeps the key, until the block ends.
        self.block: tuple[int, object] | None = None
        self.finished = Flag()
        self._election = election
        self._timeout_s = _limit_s(timeout_s)
        self._worker: _Worker | None = None
        self._error: Exception | None = None
        #: Why the contender does not lead yet, for the message of a timeout.
        self._status = "the servers have not answered yet"
        self._decided = Flag()
        self._withdrawn = Flag()
        self._changed = Flag()
        self._released = Flag()

    @property
    def active(self) -> bool:
        """Whether the contender is waiting or leading."""
        return not (
            self._withdrawn.is_set() or self._error or (self.leadership and self.leadership.lost)
        )

    @property
    def draining(self) -> bool:
        """Whether the leader has resigned, but keeps its lease because its block still runs."""
        leadership = self.leadership
        return (
            self.block is not None
            and leadership is not None
            and self._withdrawn.is_set()
            and leadership.reason in (None, "resigned")  # `withdraw` sets its flag first.
            and now_s() < leadership._until_s
            and not _is_crashing()  # The block may then wait forever for the main thread.
        )

    # --- the application's threads ----------------------------------------------------------------

    def win(self) -> Leadership:
        """Waits until the contender leads, and ends the campaign if that fails."""
        try:
            run(self._begin())
            return self._result()
        except BaseException:
            # An outage must not make the caller wait much longer than it asked for.
            run(self.end(timeout_s=1))
            raise

    async def win_async(self) -> Leadership:
        """Like `win`, in a task."""
        try:
            await run_async(self._begin())
            return self._result()
        except BaseException as error:
            await run_async(self.end(timeout_s=0 if isinstance(error, GeneratorExit) else 1))
            raise

    def _begin(self) -> Waits:
        election = self._election
        yield from election._connecting()
        worker = self._worker = election._connected_worker()
        worker.campaigns.append(self)
        worker.changed.set()
        election._check_open()
        for earlier in itertools.takewhile(lambda other: other is not self, worker.campaigns[:]):
            if earlier.active:
                self._worker = None
                raise ElectionError(
                    f"{election!r} is already waiting or leading; resign first, or give each "
                    "contender an object of its own"
                )
            # A block that runs for election again has stopped its work, and would wait for itself.
            earlier.withdraw(block_ended=earlier.block == _caller())
        yield self._decided, self._timeout_s or election._connect_timeout_s
        check_process(worker.pid)

    def _result(self) -> Leadership:
        label = self._election._label
        self._election._check_open()
        if not self._decided.is_set():
            if not self._timeout_s:
                raise UnavailableError(f"{label} could not join the queue: {self._status}")
            raise TimeoutError(
                f"{label} was not elected within {self._timeout_s:g} s: {self._status}"
            )
        if self.leadership is None:
            raise self._error or NotLeaderError(f"{label} resigned while it waited")
        return self.leadership

    def withdraw(self, *, block_ended: bool = False) -> None:
        """Ends the campaign, and lets the key be deleted unless a block runs. It never waits."""
        if block_ended:
            self.block = None
        self._withdrawn.set()
        if self.leadership is not None:
            self.leadership._update("resigned")
        if self.block is None:
            self._released.set()
        self._decided.set()
        self._changed.set()

    def end(self, timeout_s: float = math.inf) -> Waits:
        """Ends the campaign and its block at once, and returns the wait for the key's deletion."""
        if self._worker is not None and self._worker.pid != os.getpid():
            return ()
        self.withdraw(block_ended=True)
        return self._worker.leaving([self], timeout_s) if self._worker else ()

    # --- the election's thread --------------------------------------------------------------------

    def contend(self, service: Service) -> None:
        """Runs the whole campaign, with a new entry whenever a waiting one has expired."""
        try:
            while self.active:
                with contextlib.closing(service.entry(self._election.name, self._changed)) as entry:
                    self._contend(entry)
        except Exception as error:
            self._fail(error)

    def _contend(self, entry: Entry) -> None:
        election, pid = self._election, os.getpid()
        try:
            self._hold_entry(entry)
        except KeyGoneError:
            if self.leadership is not None:
                self.leadership._update("deleted")
            elif entry.token:
                log.warning("%s: its key is gone, so it joins again", election._label)
        except Exception as error:
            self._fail(error)
        stay_in(pid)
        if self.leadership is not None:
            self.leadership._update("resigned")
            reason: str | None = self.leadership.reason
            if reason == "resigned" and self.block is not None:
                cause = "an uncaught exception" if _is_crashing() else "a loss"
                reason = f"{cause} while its block was still running"
                self.leadership._until_s = min(self.leadership._until_s, now_s())
            report = log.info if reason == "resigned" else log.warning
            report("%s: stopped leading (%s)", election._label, reason)
            # Keep the key while the former leader stops its work, for as long as the lease lasts.
            self._released.wait(entry.valid_from_s + entry.ttl_s - now_s())
            stay_in(pid)
            if self.block is not None:
                log.warning("%s: its lease ran out before its block ended", election._label)
        try:
            election._retry("leaving the queue", entry.leave, entry.ttl_s or election.ttl_s)
        except ElectionError as error:
            log.warning("%s: its key is left to expire: %s", election._label, str(error))

    def _hold_entry(self, entry: Entry) -> None:
        """Keeps an entry in the queue, until the work has ended or the lease may have expired."""
        election, pid = self._election, os.getpid()
        backoff = Backoff(f"{election._label}: a request", election._settings.timeout_s)
        wait = LongWait()
        while (self.active or self.draining) and os.getpid() == pid:
            if self.draining and (waited_s := wait.due_s()):
                log.warning(
                    "%s: resigned %.0f s ago, but keeps its lease until its block ends",
                    *(election._label, waited_s),
                )
            if self.leadership is not None and entry.rivals:
                self.leadership._update("rival")
                return
            if entry.token and self.leadership is None:
                if now_s() >= _valid_until_s(entry):
                    log.warning("%s: its lease ran out, so it joins again", election._label)
                    return
                self._report_place(entry)
                if not entry.ahead and not entry.rivals:
                    self._start_leading(entry)
                elif not self._timeout_s:
                    raise TimeoutError(f"{election._label} was not elected: {self._status}")
            try:
                if not entry.token:
                    entry.join()
                    election._has_joined = True
                    election._report_ttl(entry.ttl_s)
                    if entry.ahead:
                        log.info("%s: waiting, with %d ahead", election._label, len(entry.ahead))
                    self._record_renewal(entry)
                elif now_s() >= entry.renew_at_s:
                    entry.renew()
                    self._record_renewal(entry)
                elif self._changed.wait(entry.renew_at_s - now_s()):
                    self._changed.clear()
                    if self.active or self.draining:
                        entry.refresh()
                else:
                    continue
                backoff.succeeded()
            except (UnavailableError, RefusedError) as error:
                # A permission that has worked before may come back.
                if isinstance(error, RefusedError) and not election._has_joined:
                    raise
                self._status = str(error)
                self._changed.set()
                (self._released if self.leadership else self._withdrawn).wait(backoff.failed(error))

    def _report_place(self, entry: Entry) -> None:
        status = f"{len(entry.ahead)} ahead of it in the queue"
        if entry.rivals:
            status = f"it waits for {entry.rivals[0]}, a contender of another library"
            if status != self._status:
                log.warning("%s: %s", self._election._label, status)
        self._status = status

    def _record_renewal(self, entry: Entry) -> None:
        if self.leadership is not None:
            self.leadership._update(until_s=_valid_until_s(entry))
        extra = {"renewal_sent_s": entry.sent_s}
        log.debug("%s: renewed its lease", self._election._label, extra=extra)

    def _start_leading(self, entry: Entry) -> None:
        election = self._election
        election._report_token(entry.token, election._last_token)
        self.leadership = Leadership(election, entry)
        if self._withdrawn.is_set():
            self.leadership._update("resigned")
        self._decided.set()
        log.info("%s: started leading with token %d", election._label, entry.token)

    def _fail(self, error: Exception) -> None:
        if self.leadership is not None:
            self.leadership._update("error")
        if self._decided.is_set():
            log.error("%s: the campaign failed", self._election._label, exc_info=error)
        self._error = error
        self._decided.set()


class _Block:
    """The context manager that `Election.lead` returns."""

    def __init__(self, election: Election, timeout_s: float | None) -> None:
        self._campaign = _Campaign(election, timeout_s)
        self._is_used = False
        self._stack = contextlib.ExitStack()

    def _claim(self) -> _Campaign:
        if self._is_used:
            raise ElectionError("the result of lead() serves one block; call lead() again")
        self._is_used, self._campaign.block = True, _caller()
        return self._campaign

    def __enter__(self) -> Leadership:
        return self._claim().win()

    def __exit__(self, *exception: object) -> None:
        run(self._campaign.end())

    async def __aenter__(self) -> Leadership:
        leadership = await self._claim().win_async()
        self._stack.enter_context(_cancelling_at_loss(leadership))
        return leadership

    async def __aexit__(self, *exception: Any) -> bool:
        try:
            return bool(self._stack.__exit__(*exception))
        finally:
            # A coroutine that is being destroyed must not wait.
            await run_async(self._campaign.end(0 if exception[0] is GeneratorExit else math.inf))


@contextlib.contextmanager
def _cancelling_at_loss(leadership: Leadership) -> Iterator[None]:
    """Cancels the current task when the leadership ends, and catches only that cancellation."""
    import asyncio

    loop, task = asyncio.get_running_loop(), asyncio.current_task()
    assert task is not None
    # Python 3.10 does not count cancellations, so it takes two at the same time for one.
    count = getattr(task, "cancelling", lambda: 0)
    before, is_inside, cancels = count(), True, 0
    lost_s = math.inf
    timer: asyncio.Handle

    def check() -> None:
        nonlocal timer, cancels, lost_s
        if not is_inside:
            return
        timer.cancel()
        if leadership.lost.is_set():
            # After a resignation, the cleanup may go on for as long as the lease is renewed.
            if leadership.reason != "resigned":
                lost_s = min(lost_s, now_s())
            left_s = min(lost_s, leadership._until_s) + leadership._grace_s - now_s()
            if not cancels:
                log.info("%s: cancelling its block", leadership._election._label)
            # A cancellation can be swallowed, for example by `asyncio.wait_for` before Python 3.12.
            if not cancels or left_s <= 0:
                if not task.cancel():
                    return
                cancels += 1
                if cancels == 2:
                    log.warning(
                        "%s: its block still runs after the loss, so it is cancelled again, which "
                        "cuts any cleanup short",
                        leadership._election._label,
                    )
        else:
            left_s = leadership.remaining_s
        timer = loop.call_later(max(0.001, min(SLICE_S, left_s)), check)

    timer = loop.call_soon(check)
    try:
        with leadership._ended.calling(lambda: loop.call_soon_threadsafe(check)):
            yield
    except asyncio.CancelledError:
        if not cancels or count() > before + cancels:
            raise
    finally:
        is_inside = False
        timer.cancel()
        if sys.version_info >= (3, 11):
            for _ in range(cancels):
                task.uncancel()


class _Worker:
    """The thread that connects an election, runs its campaigns, and closes the connection."""

    service: Service

    def __init__(self, election: Election) -> None:
        self.pid = os.getpid()
        #: The campaigns that have not finished, the oldest first.
        self.campaigns: list[_Campaign] = []
        self.changed = Flag()
        self._election = election
        self._error: Exception | None = None
        self._connected = Flag()
        self._finished = Flag()
        # A daemon thread cannot keep a process alive, and leading, after an uncaught exception.
        self._thread = threading.Thread(target=self._run, name="electionlab election", daemon=True)
        self._thread.start()

    def _run(self) -> None:
        election = self._election
        # The thread registers itself, so that `close` finds it even if Ctrl-C stopped its creator.
        if _workers.setdefault((self.pid, election), self) is not self:
            self._connected.set()
            return
        try:
            election._check_open()
            self.service = election._open(election._wake_observers)
            with contextlib.closing(self.service):
                election._retry_read(
                    "connecting", lambda: election._read_leader(self.service), first=True
                )
                self._connected.set()
                self._run_campaigns()
        except Exception as error:
            self._error = error
            if self._connected.is_set():
                log.exception("%s: closing failed", election._label)
        finally:
            del _workers[self.pid, election]
            self._connected.set()
            self._finished.set()

    def _run_campaigns(self) -> None:
        while not self._election._closed.is_set() or self.campaigns:
            if self.campaigns:
                self.campaigns[0].contend(self.service)
                self.campaigns.pop(0).finished.set()
            else:
                self.changed.wait()
                self.changed.clear()
            stay_in(self.pid)

    def connecting(self) -> Waits:
        """Waits for the first connection, and raises its error."""
        yield self._connected, math.inf
        check_process(self.pid)
        if self._error is not None:
            self._thread.join()
            raise self._error

    def leaving(self, campaigns: list[_Campaign], timeout_s: float = math.inf) -> Waits:
        """Waits until campaigns have left the queue, and after `close` until the thread ends."""
        election = self._election
        for campaign in campaigns:
            while campaign.draining and os.getpid() == self.pid:
                yield campaign.finished, SLICE_S
        # After a loss, the block and the deletion can each take one TTL. Endpoints can time out.
        requests_s = (len(election._settings.endpoints) + 2) * max(2, election._settings.timeout_s)
        until_s = now_s() + min(timeout_s, 2 * election._granted_ttl_s + requests_s)
        for campaign in campaigns:
            if not self._finished.is_set():
                yield campaign.finished, until_s - now_s()
        if election._closed.is_set():
            yield self._finished, until_s - now_s()
            if self._finished.is_set():
                self._thread.join(1)


#: The workers by process id and election. A forked child never finds those of its parent, so it
#: makes connections of its own.
_workers: dict[tuple[int, Election], _Worker] = {}
_exiting = Flag()


def _is_crashing() -> bool:
    """Returns whether Python is exiting after an uncaught exception."""
    return _exiting.is_set() and hasattr(sys, "last_value")


@atexit.register
def _resign_at_exit() -> None:
    _exiting.set()
    waits = []
    for (pid, election), worker in _workers.copy().items():
        if pid == os.getpid() and worker.campaigns:
            election._closed.set()
            running = {thread.ident for thread in threading.enumerate()} - {threading.get_ident()}
            for campaign in worker.campaigns[:]:
                block = campaign.block
                campaign.withdraw(block_ended=block is None or block[0] not in running)
            waits.append(election._close())
    run(itertools.chain(*waits))


class Election(abc.ABC):
    """One contender in one election. Create an `EtcdElection` or a `ZooKeeperElection`.

    Use it in a ``with`` or ``async with`` statement, which calls `connect` and `close`. Any thread
    may call any method, but the object runs only one campaign at a time. A normal exit of the
    interpreter resigns.

    A forked child inherits neither the leadership nor the place in the queue. If it uses the
    object, it is a separate contender with connections of its own.

    Args:
        endpoints: The servers as "host:port", in a list or separated by commas. If one fails, the
            client moves to the next. A name stands for all its addresses.
        path: The name of the election, such as "/jobs/backup". Elections with different paths
            are independent, even if one path begins with the other.
        name: What `leader` calls this contender. The default is the host's name and the process
            id. Names need not be unique.
        ttl_s: The TTL of the lease, or the session timeout, in seconds. A crashed leader is
            replaced after about this time. If the servers grant another value, the client uses
            that one and logs a warning.
        user: The user of etcd, or of ZooKeeper's digest scheme. The name must have no colon.
        password: That user's password.
        ca_file: A PEM file of the authorities that may sign the servers' certificates. The default
            is those of the operating system. Each of the last four arguments turns TLS on.
        cert_file: A PEM file with this client's certificate.
        key_file: A PEM file with the key of that certificate, unless ``cert_file`` includes it.
            Each new connection uses the current contents of these three files.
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
        self._name = name
        self.ttl_s = self._check_ttl(seconds("ttl_s", ttl_s))
        self._connect_timeout_s = seconds("connect_timeout_s", connect_timeout_s)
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
        self._granted_ttl_s = self.ttl_s
        self._last_token = 0
        self._has_joined = False
        self._observers: set[Flag] = set()
        self._closed = Flag()

    @property
    def name(self) -> str:
        """What `leader` calls this contender."""
        return self._name or f"{socket.gethostname()}-{os.getpid()}"

    @property
    def _label(self) -> str:
        return f"{self.name} in {self.path}"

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
        run(self._connecting())
        return self._connected_worker().service

    def _connecting(self) -> Waits:
        # Of several threads that start a worker at once, all but one find another's registered.
        while True:
            self._check_open()
            worker = _workers.get((os.getpid(), self)) or _Worker(self)
            yield from worker.connecting()
            if _workers.get((os.getpid(), self)) is worker:
                return

    def _connected_worker(self) -> _Worker:
        worker = _workers.get((os.getpid(), self))
        self._check_open()
        assert worker is not None
        return worker

    def close(self) -> None:
        """Resigns, ends all iterators of `observe`, and stops all threads and connections.

        It waits as `resign` does, so it is also safe in a signal handler and in a block of `lead`.
        It may be called more than once.
        """
        run(self._close())

    def _close(self, *, in_task: bool = False) -> Waits:
        self._closed.set()
        self._wake_observers()
        return self._resign(in_task=in_task)

    def __enter__(self) -> Self:
        with self._closing_if_interrupted():
            return self.connect()

    def __exit__(self, *exception: object) -> None:
        self.close()

    async def __aenter__(self) -> Self:
        with self._closing_if_interrupted():
            await run_async(self._connecting())
        return self

    async def __aexit__(self, *exception: object) -> None:
        waits = self._close(in_task=True)
        if exception[0] is not GeneratorExit:
            await run_async(waits)

    @contextlib.contextmanager
    def _closing_if_interrupted(self) -> Iterator[None]:
        try:
            yield
        except BaseException as error:
            # The thread would go on connecting, and no end of a block would stop it.
            if not isinstance(error, ElectionError):
                self._close()
            raise

    def _check_open(self) -> None:
        if self._closed.is_set():
            if _exiting.is_set() and threading.current_thread().daemon:
                raise SystemExit  # It ends a daemon thread's loop without a traceback.
            raise ClosedError(f"{self!r} is closed")

    # --- running for election ---------------------------------------------------------------------

    def campaign(self, timeout_s: float | None = None) -> Leadership:
        """Joins the queue of contenders, and waits until this one leads.

        Outages are retried and logged, and so are refusals once this object has been in the queue.
        A contender whose lease ends while it waits joins the queue again at the end. If this method
        raises, the contender has left the queue, or is still trying to leave it in the background.

        Args:
            timeout_s: The longest wait in seconds, from when the first connection has been made.
                By default there is no limit. 0 tries once, and gives up if somebody is ahead.

        Returns:
            The leadership, which lasts until it is lost or `resign` is called.

        Raises:
            TimeoutError: The contender was not elected in time. The message says why.
            UnavailableError: With ``timeout_s=0``, it could not join within ``connect_timeout_s``.
            RefusedError: The servers do not allow this user to write below the path.
            NotLeaderError: Another thread called `resign`.
            ClosedError: Another thread called `close`.
            ElectionError: This object is already waiting or leading, or `connect` failed.
        """
        return _Campaign(self, timeout_s).win()

    def lead(self, timeout_s: float | None = None) -> _Block:
        """Calls `campaign` at the start of a ``with`` or ``async with`` block, and then resigns.

        A ``with`` block is not interrupted when the leadership is lost, so it must check
        ``leadership.lost``. An ``async with`` block is cancelled and left without an error, and
        ``leadership.reason`` says why. A cancellation from elsewhere passes through, except on
        Python 3.10 if the leadership is lost too. Waiting takes no thread of the loop's pool.

        The argument and the errors are those of `campaign`.
        """
        return _Block(self, timeout_s)

    def resign(self) -> None:
        """Steps down or leaves the queue, so that the next contender can lead.

        It sets ``leadership.lost`` at once. The lease is renewed until the block of `lead`, if
        there is one, has ended, so a block that hangs keeps the others waiting. Then the key is
        deleted. If no server answers for one TTL, the client logs that and lets the key expire.

        The call waits for all this, except in a signal handler and in the thread of the block,
        where it returns at once. A contender that neither waits nor leads has nothing to do.
        """
        run(self._resign())

    def _resign(self, *, in_task: bool = False) -> Waits:
        """Withdraws at once, and returns the waits that are safe for the caller."""
        if (worker := _workers.get((os.getpid(), self))) is None:
            return ()
        campaigns = worker.campaigns[:]
        blocks = [block for campaign in campaigns if (block := campaign.block)]
        for campaign in campaigns:
            campaign.withdraw()
        worker.changed.set()
        # A task that awaits lets the blocks of its thread's other tasks end.
        is_own = _caller() in blocks if in_task else threading.get_ident() in dict(blocks)
        return () if is_own or in_signal_handler() else worker.leaving(campaigns)

    def _report_token(self, token: int, earlier: int) -> None:
        """Notes a leader's token. ``earlier`` is the last one from before it was read."""
        self._last_token = token if token < earlier else max(token, self._last_token)
        if token < earlier:
            log.warning(
                "%s: the token fell from %d to %d, so the servers may have lost data; a resource "
                "that has seen the higher token will refuse the new leader",
                *(self._label, earlier, token),
            )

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
        service = self._connected_service()
        return self._retry_read("reading the leader", lambda: self._read_leader(service))

    def _read_leader(self, service: Service, *, watch: bool = False) -> Leader | None:
        earlier = self._last_token
        if (leader := service.leader(watch=watch)) is not None and leader.token:
            self._report_token(leader.token, earlier)
        return leader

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
        limit_s = _limit_s(timeout_s)
        return self._observe(self._connected_service(), now_s() + limit_s, os.getpid())

    def _observe(self, service: Service, until_s: float, pid: int) -> Iterator[Leader | None]:
        changed = Flag()
        backoff = Backoff(f"{self._label}: observing", self._settings.timeout_s)
        seen: list[Leader | None] = []
        self._observers.add(changed)
        try:
            while True:
                check_process(pid)
                changed.clear()
                if self._closed.is_set():
                    return
                try:
                    leader = self._read_leader(service, watch=True)
                except ClosedError:
                    return
                except (UnavailableError, RefusedError) as error:
                    if not seen and now_s() >= until_s:
                        raise
                    self._closed.wait(backoff.failed(error))
                else:
                    backoff.succeeded()
                    if seen != [leader]:
                        seen = [leader]
                        yield leader
                    # Read again now and then, because a watch is also silent if its connection is.
                    changed.wait(min(until_s - now_s(), self.ttl_s / 3))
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
                activity, attempt, self._connect_timeout_s, stop=self._closed.wait, first=first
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
        """Repeats an attempt for ``limit_s``, and until each address has been tried.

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
                refused = first and any(isinstance(e, HandshakeError) for e in problems.values())
                is_over = (refused or now_s() >= until_s) and backoff.failures + 1 >= sum(
                    len(self._settings.resolve(endpoint)) for endpoint in self._settings.endpoints
                )
                if is_over and backoff.failures:
                    log.warning("%s: %s failed and is no longer retried", self._label, activity)
                if is_over or stop(backoff.failed(error)):
                    kind = RefusedError if refused else UnavailableError
                    text = "; ".join(list(problems)[-9:])
                    if first and "; check" not in text:
                        text += "; check the address, and whether it needs TLS or a certificate"
                    raise kind(f"{self._label}: {activity} failed: {text}") from None
            else:
                backoff.succeeded()
                return result
