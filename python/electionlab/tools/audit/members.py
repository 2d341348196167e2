"""Works out which member wrote each log line. File names are used only as a last resort."""

from __future__ import annotations

import collections
import itertools
import os
import re
from collections.abc import Iterator, Sequence

from electionlab._util.untrusted import shown
from electionlab.tools.audit.timeline import ClusterLog, EventIndex, time_of
from electionlab.tools.logs.events import ALL_KINDS, Format, Kind, LogEvent
from electionlab.tools.logs.formats import ETCD, HASHICORP, ZOOKEEPER
from electionlab.tools.logs.scan import Log

MAX_MEMBERS = 50
#: Matches a server's description in a hashicorp/raft log (text or JSON), and captures the server's
#: id and address.
_SERVER_ENTRY = re.compile(
    r"""(?:\{Voter |\{Nonvoter |\bID[\\"']*: ?[\\"']*)([^ \\"',}]{1,260})"""
    r"""[\\"', ]+(?:Address[\\"']*: ?[\\"']*)?([^ \\"',}]+)"""
)
_ID_FIELD = re.compile(r'(?:leader|server)-id(?:=|\\?":)[\\"]*([^ \\",}]+)')
_ADDRESS_FIELD = re.compile(r'(?:leader|server)-addr(?:ess)?(?:=|\\?":)[\\"]*([^ \\",}]+)')
_LOOPBACK = ("localhost", "127.0.0.1", "[::1]")
_NAME_AND_ADDRESS = re.compile(r"([^ ]+) \(Addr: (?:tcp/)?([^ )]+)")
_ROTATION_SUFFIX = re.compile(
    r"(?:[-._]\d{4}[-\dT._]{4,}|\.\d+|\.gz|\.log|\.jsonl?|\.txt)(?=$|[-.])"
)
#: Some log lines do not say which member wrote them. The audit then takes the author from a later
#: line. This table maps a line's kind to the kind of line that the same member logs next.
_NEXT_KIND = {
    Kind.WON: Kind.LEADER,
    Kind.TIMEOUT: Kind.CANDIDATE,
    Kind.RETRY: Kind.CANDIDATE,
    Kind.NO_QUORUM: Kind.FOLLOWER,
    Kind.START: Kind.FOLLOWER,
    Kind.HIGHER: Kind.FOLLOWER,
    Kind.STOP: Kind.HANDOVER,
    Kind.RESIGNS: Kind.CANDIDATE,
    Kind.SILENCE: Kind.FOLLOWER,
}
#: The kinds of hashicorp/raft log line that always mention a member other than their author.
_KINDS_ABOUT_PEERS = {
    Kind.REPLICATES,
    Kind.REACHED,
    Kind.ABORTS,
    Kind.LINK,
    Kind.SILENCE,
    Kind.ASKED,
    Kind.TIMEOUT,
}

Piece = list[LogEvent]


def record_of(logs: Sequence[Log]) -> ClusterLog:
    """Groups the events of the log files by the member that wrote them.

    Raises:
        ValueError: The files are not the logs of one cluster.
    """
    form = _format_of(logs)
    if form is ZOOKEEPER:
        _drop_strangers(logs)
    events = [event for log in logs for event in log.events.get(form, ())]
    names, known = _resolve_addresses(events) if form is HASHICORP else ({}, set())
    pieces = [piece for log in logs for piece in _split_by_member(log.events.get(form, []))]
    _attribute_by_elimination(pieces, known)
    by_member: dict[str, list[LogEvent]] = collections.defaultdict(list)
    for piece in sorted(pieces, key=lambda piece: (piece[0].at, piece[-1].at)):
        for event in piece:
            by_member[event.member].append(event)
    unattributed = EventIndex(by_member.pop("", ()))
    mentioned = {event.peer for event in events if event.kind != Kind.FOLLOWS or form is ETCD}
    members = sorted((mentioned | known | set(by_member)) - {""})
    if len(members) > MAX_MEMBERS:
        raise ValueError(f"the logs mention {len(members)} members: must be at most {MAX_MEMBERS}")
    timelines = {member: _index_member_events(by_member[member]) for member in sorted(by_member)}
    record = ClusterLog(
        form,
        timelines,
        unattributed,
        members,
        names,
        0,
        [],
        {log.name: log.began for log in logs},
    )
    if form is ETCD:
        record.names = _etcd_names(record)
    record.members.sort(key=record.name)
    if form is HASHICORP:
        _drop_second_names(record, events)
    record.size = _cluster_size(record)
    if form is HASHICORP:
        _count_each_once(record, known)
    _check_one_cluster(record)
    return record


def _format_of(logs: Sequence[Log]) -> Format:
    found = {}
    for log in logs:
        for form, events in log.events.items():
            if any(event.kind not in {Kind.STOP, Kind.DIED} for event in events):
                found[form] = shown(log.name, 200)
    if len(found) > 1:
        which = " and ".join(f"{form.name} in {name}" for form, name in found.items())
        raise ValueError(f"the logs are from different systems ({which}): pass one cluster's logs")
    return next(iter(found or [form for log in logs for form in log.events]))


def _drop_strangers(logs: Sequence[Log]) -> None:
    """Drops ZooKeeper's lines about broken connections from something that is not a member.

    ZooKeeper takes the first bytes on its election port for a server id, even if a port scanner or
    a health check sent them. Real ids are normally at most 255, or appear in other lines too.
    """
    lists = [log.events.get(ZOOKEEPER, []) for log in logs]
    real = {""} | {event.member for events in lists for event in events}
    real |= {e.peer for events in lists for e in events if e.kind != Kind.LINK}
    for events in lists:
        events[:] = [
            e for e in events if e.peer in real or (e.peer.isdecimal() and int(e.peer) < 256)
        ]


def _drop_second_names(record: ClusterLog, events: Sequence[LogEvent]) -> None:
    """Leaves out the bare addresses of peers if they may belong to peers that are known by id."""
    located = {id for e in events if "oter " in e.text for id, _ in _SERVER_ENTRY.findall(e.text)}
    unsure = set(record.members) - set(record.logs) - located
    addresses = {member for member in unsure if ":" in member}
    if addresses and len(addresses) <= len(unsure - addresses):
        record.members = [member for member in record.members if member not in addresses]
        record.notes.append(
            f"Could not link {record.called(*addresses)} to a server id, so one member may "
            "appear under two names."
        )


def _count_each_once(record: ClusterLog, known: set[str]) -> None:
    """Corrects the members if some call themselves by an address that their peers do not use."""
    configured = {
        id for e in record.all({Kind.START, Kind.CONFIG}) for id, _ in _SERVER_ENTRY.findall(e.text)
    }
    strangers, silent = set(record.logs) - known, configured - set(record.logs)
    if strangers and silent and len(configured) > 1:
        record.size = min(record.size, len(configured))
        if len(strangers) >= len(silent):
            record.members = [member for member in record.members if member not in silent]
        record.notes.append(
            f"The logs of {record.called(*strangers)} could not be matched to the configured "
            f"servers {record.called(*silent)}, so one member may appear under two names."
        )


def _resolve_addresses(events: Sequence[LogEvent]) -> tuple[dict[str, str], set[str]]:
    """Replaces each server address in the hashicorp/raft events with that server's id.

    Returns the servers' names by id, and the set of all ids.
    """
    ids: dict[str, str] = {}
    for event in events:
        if "oter " in event.text or "Address" in event.text:
            ids.update((address, member) for member, address in _SERVER_ENTRY.findall(event.text))
        elif (address := _ADDRESS_FIELD.search(event.text)) and (
            member := _ID_FIELD.search(event.text)
        ):
            ids[address[1]] = member[1]
    # One line may say "localhost" where another says "127.0.0.1".
    for spelling, id in list(ids.items()):
        host, _, port = spelling.rpartition(":")
        for other in _LOOPBACK if host in _LOOPBACK else ():
            ids.setdefault(f"{other}:{port}", id)
    ids |= _ids_from_host_names(events, ids)
    servers = (
        _NAME_AND_ADDRESS.match(event.detail) for event in events if event.kind == Kind.SERVER
    )
    names = {ids.get(named[2], named[2]): named[1] for named in servers if named}
    for event in events:
        if event.kind == Kind.SERVER and event.peer:
            at = re.sub(r"\{'IP': '([^']*)', 'Port': (\d+).*", r"\1:\2", event.peer)
            names[ids.get(at, at)], event.peer = event.detail, ""
    names = {member: name.removesuffix(".global") for member, name in names.items()}
    aliases = {name: member for member, name in names.items()} | ids
    for event in events:
        server = _SERVER_ENTRY.search(event.peer)
        event.peer = server[1] if server else aliases.get(event.peer, event.peer)
        event.member = aliases.get(event.member, event.member)
        if event.kind == Kind.ASKED:
            event.detail = aliases.get(event.detail, event.detail)
    return names, set(ids.values()) | {e.peer for e in events if e.kind in _KINDS_ABOUT_PEERS} - {
        ""
    }


def _ids_from_host_names(events: Sequence[LogEvent], ids: dict[str, str]) -> dict[str, str]:
    """Returns the ids of unresolved addresses whose host is named after a server, as in a.test:1.

    An address is left alone if that host seems to run several servers.
    """
    names = {name for event in events for name in (event.member, event.peer)} | set(ids.values())
    hosts = collections.defaultdict(list)
    for name in names - set(ids):
        if match := re.fullmatch(r"([a-zA-Z][\w-]*)(?:\.[\w.-]*)?(:\d+)", name):
            hosts[match[1]].append(match)
    return {
        match[0]: id
        for id, (match, *others) in hosts.items()
        if id in names
        and not others
        and all(address.endswith(match[2]) for address, owner in ids.items() if owner == id)
    }


def _authors(events: Piece) -> set[str]:
    return {event.member for event in events} - {""}


def _split_by_member(events: Piece) -> Iterator[Piece]:
    """Splits a log file's events into one part per member, and sets each event's author."""
    hosts: dict[str, Piece] = collections.defaultdict(list)
    for event in events:
        hosts[re.sub(r" \S+\[\d+\]?$", "", event.source)].append(event)
    # The events are grouped by the prefix of their log line, which normally names the host. If
    # there are more prefixes than a cluster can have members, the prefixes cannot be host names, so
    # ignore them.
    if len(hosts) > MAX_MEMBERS:
        hosts = {"": events}
        for event in events:
            event.source = ""
    for host in hosts.values():
        processes: dict[str, Piece] = collections.defaultdict(list)
        shared = len(_authors(host)) > 1
        for event in host:
            processes[event.source if shared else ""].append(event)
        for process in processes.values():
            for piece in (
                [process] if len(_authors(process)) == 1 else _split_at_time_jumps(process)
            ):
                _set_authors(piece)
                yield piece


def _split_at_time_jumps(events: Piece) -> list[Piece]:
    """Splits a list of log events wherever the time jumps backwards.

    Such a jump marks the place where two log files were concatenated.
    """
    pieces = [events[:1]]
    for before, event in itertools.pairwise(events):
        if event.at < before.at - 1 - event.coarse:
            pieces.append([])
        pieces[-1].append(event)
    return pieces if len(pieces) <= MAX_MEMBERS else [events]


def _set_authors(piece: Piece) -> None:
    authors = _authors(piece)
    attributed = [event for event in piece if event.member]
    turns = sum(a.member != b.member for a, b in itertools.pairwise(attributed))
    # If the author rarely changes, the members' logs were concatenated rather than interleaved. In
    # that case, fill in each missing author from a neighbouring line. Use the previous or the next
    # line that has an author, whichever is nearer in time.
    if authors and turns < len(authors):
        before = attributed[0]
        for after, event in zip(_borrow_next_authors(piece, attributed[-1]), piece, strict=True):
            if event.member:
                before = event
            else:
                nearer = abs(after.at - event.at) < abs(before.at - event.at)
                event.member = (after if nearer else before).member
        return
    taken: set[tuple[str, LogEvent]] = set()
    for place, event in enumerate(piece):
        if not event.member and (kind := _NEXT_KIND.get(event.kind)):
            for after in piece[place : place + 30]:
                near = abs(after.at - event.at) < 0.1
                if (
                    after.kind == kind
                    and near
                    and after.member != event.peer
                    and (event.kind, after) not in taken
                ):
                    event.member = after.member
                    taken.add((event.kind, after))
                    break


def _borrow_next_authors(piece: Piece, last: LogEvent) -> Piece:
    return [last := event if event.member else last for event in reversed(piece)][::-1]


def _file_stem(event: LogEvent) -> str:
    return event.source or _ROTATION_SUFFIX.sub("", event.file)


def _attribute_by_elimination(pieces: list[Piece], known: set[str]) -> None:
    """Finds out which member wrote each piece of a log, if its lines do not say so.

    A member cannot be the author if the piece mentions it as a peer, or if it wrote another piece
    at the same time. If only one member remains, it is the author. Otherwise the piece gets the
    author of another piece with a matching file name or folder, because log rotation produces such
    files.
    """
    alone = [piece for piece in pieces if len(_authors(piece)) <= 1]
    todo = [p for p in alone if not p[0].member or (known and p[0].member not in known)]
    done = [piece for piece in alone if piece not in todo]

    # Decide whether the set `known` holds the ids of all members of the cluster. The set is
    # complete if a log line lists the servers. It is also assumed to be complete if its size is
    # odd, because clusters usually have an odd size.
    listed = any(
        e.kind == Kind.START and _SERVER_ENTRY.search(e.text) for piece in pieces for e in piece
    )
    # If it mixes ids and addresses, it may hold a member twice, so its size says nothing.
    odd = len(known) % 2 == 1 and len({":" in member for member in known}) == 1

    def author(piece: Piece) -> str:
        meanwhile = [p for p in done if p[0].at < piece[-1].at and piece[0].at < p[-1].at]
        # Two parts come from the same member if they share several identical lines. This happens if
        # one log was exported twice and the exports overlap.
        for other in meanwhile:
            texts = {event.text for event in other}
            if len(texts.intersection(event.text for event in piece[:8] + piece[-8:])) >= 8:
                return other[0].member
        others = {e.peer for e in piece if e.kind in _KINDS_ABOUT_PEERS and known}
        others |= {p[0].member for p in meanwhile}
        if len(known) > 2 and len(known - others) == 1:
            return min(known - others)
        for key in (_file_stem, lambda event: os.path.dirname(event.file)):
            same = {p[0].member for p in done if key(p[0]) == key(piece[0])}
            if len(same) == 1 and not same & others and not piece[0].member:
                return min(same)
        return ""

    while todo:
        piece = next(filter(author, todo), None) or max(todo, key=len)
        member = author(piece) or piece[0].member
        roles = any(e.kind in {Kind.FOLLOWER, Kind.CANDIDATE, Kind.LEADER} for e in piece)
        # One of five members may mention just three peers, so trust that guess only where it
        # keeps several members' changes of role from being taken for one member's.
        all_known = len(known) > 2 and (listed or (odd and roles and not piece[0].member))
        if all_known and known <= {
            e.peer for e in piece if e.kind in _KINDS_ABOUT_PEERS - {Kind.TIMEOUT}
        }:
            raise ValueError(
                f"{shown(piece[0].file, 200)}: mixes lines of several members that do not say "
                "who wrote them; pass one file per member, or keep a prefix that names the host"
            )
        if not member and roles:
            first, used = piece[0], {p[0].member for p in done}
            choices = (
                os.path.basename(_file_stem(first)),
                first.file,
                f"{first.file}:{first.line}",
            )
            member = next((name for name in choices if name not in used), "")
        for event in piece:
            event.member = member
        todo.remove(piece)
        done += [piece] if member else []


def _index_member_events(events: Piece) -> EventIndex:
    """Indexes one member's events, without duplicates and with strictly increasing times."""
    firsts: dict[tuple[object, ...], LogEvent] = {}

    def is_new(e: LogEvent) -> bool:
        first = firsts.setdefault((e.kind, e.at, e.peer, e.term, e.span, e.detail), e)
        return first is e or (e.coarse and first.file == e.file)

    events = list(filter(is_new, events))
    runs = [list(run) for _, run in itertools.groupby(events, lambda e: e.coarse and e.at)]
    for place, run in enumerate(runs):
        # If the timestamps have only whole seconds, estimate the fraction of a second. Place the
        # events midway between the previous and the next precise timestamp. If either of the two is
        # missing or lies in another second, use the start or the end of the events' second instead.
        if run[0].coarse:
            low, high = run[0].at, run[0].at + 1
            if place and low < runs[place - 1][-1].at < high:
                low = runs[place - 1][-1].at
            if place + 1 < len(runs) and low < runs[place + 1][0].at < high:
                high = runs[place + 1][0].at
            for event in run:
                event.at = (low + high) / 2
    events.sort(key=time_of)
    for before, event in itertools.pairwise(events):
        event.at = max(event.at, before.at + 1e-6)
    return EventIndex(events)


def _etcd_names(record: ClusterLog) -> dict[str, str]:
    pairs = (pair.partition("=") for e in record.all({Kind.URLS}) for pair in e.detail.split(","))
    by_url = {url: name for name, _, url in pairs}
    names = {e.peer: by_url.get(e.detail.strip("[']"), "") for e in record.all({Kind.URL})}
    for event in record.all({Kind.NAME}):
        named = re.match(r"\{Name:([^ ]*)", event.detail)
        names[event.member] = named[1] if named else event.detail
    uses = collections.Counter(name for member, name in names.items() if member)
    return {
        member: name if uses[name] == 1 else f"{name} ({member})"
        for member, name in names.items()
        if member and name
    }


def _cluster_size(record: ClusterLog) -> int:
    if voters := record.all({Kind.VOTERS}):
        # A member that starts adds the voters one by one, and its log may end halfway through.
        log = record.log(voters[-1].member)
        if log.last({Kind.START}, voters[-1].at - 5) and not log.first(
            ALL_KINDS, voters[-1].at + 1
        ):
            return max(len(event.detail.split()) for event in voters[-MAX_MEMBERS:])
        return len(voters[-1].detail.split())
    observers = {event.member for event in record.all({Kind.OBSERVER})}
    count = len(set(record.members) - observers)
    # `count` may be too high, because the logs may name the same member once by address and once by
    # id. So check `count` against the last election, whose winner logged the number of votes it
    # needed. If that number is not `count // 2 + 1`, derive the cluster size from the logged number
    # instead.
    if record.form is HASHICORP:
        tallies = re.findall(
            r"tally\W+(\d\d?)", " ".join(e.text for e in record.all({Kind.WON})[-1:])
        )
        if tallies and count // 2 + 1 != int(tallies[0]):
            return max(1, 2 * int(tallies[0]) - 1)
    return max(count, 3)


def mixed(why: str) -> ValueError:
    """Returns the ValueError that says that the logs come from different clusters."""
    return ValueError(
        f"the logs are from different clusters, or the cluster was rebuilt: {shown(why)}; pass "
        "the logs of one cluster"
    )


def _check_one_cluster(record: ClusterLog) -> None:
    clusters = {event.detail: event.file for event in record.all({Kind.CLUSTER}) if event.detail}
    if len(clusters) > 1:
        raise mixed(" and ".join(f"{file} has cluster id {id}" for id, file in clusters.items()))
    firsts: dict[str, tuple[LogEvent, set[str]]] = {}
    for start in record.all({Kind.START}) if record.form is HASHICORP else ():
        addresses = {address for _, address in _SERVER_ENTRY.findall(start.text)}
        if len(addresses) > 1 and (index := re.search(r"\bindex\W+(\d+)", start.text)):
            first, known = firsts.setdefault(index[1], (start, addresses))
            if (first.member, first.file) != (start.member, start.file) and not known & addresses:
                raise mixed(f"{first.file} and {start.file} list entirely different servers")
    # If two members' logs mention no server in common, they come from different clusters. Skip this
    # test for ZooKeeper, because it uses the same member ids in every cluster.
    if record.form is not ZOOKEEPER:
        peer_sets = {m: {m, *(e.peer for e in log.events)} - {""} for m, log in record.logs.items()}
        for a, b in itertools.combinations(peer_sets, 2):
            linked = any(c & peer_sets[a] and c & peer_sets[b] for c in peer_sets.values())
            if min(len(peer_sets[a]), len(peer_sets[b])) > 2 and not linked:
                raise mixed(f"{record.called(a, b)} have no peer in common")
