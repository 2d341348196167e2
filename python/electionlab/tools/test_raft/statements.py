"""States each rule that a program can break in one plain sentence."""

from __future__ import annotations

from typing import NamedTuple

from electionlab.tools.test_raft import progress, timer_rules


class Statement(NamedTuple):
    """A rule in one sentence, and the section or figure of the extended Raft paper that has it."""

    sentence: str
    paper: str = ""


#: docs/reference/test_raft.md shows those of these rules that `conform` does not have.
STATEMENTS = {
    "term_never_decreases": Statement(
        "A node never returns to an older term, unless a crash loses one that was not yet stored.",
        "5.1",
    ),
    "terms_come_from_elections": Statement(
        "Only a candidate creates a term, by adding one to its own.", "5.2"
    ),
    "newer_term_adopted": Statement(
        "A node that answers a request of a newer term adopts that term.", "5.1"
    ),
    "leader_keeps_its_term": Statement("A leader steps down when its term changes.", "5.1"),
    "one_vote_per_term": Statement("A node neither changes nor forgets its vote.", "5.2"),
    "vote_for_up_to_date_log": Statement(
        "A node does not vote for a candidate whose log is behind its own.", "5.4.1"
    ),
    "leader_has_quorum": Statement("A leader has the votes of a quorum in its term.", "5.2"),
    "one_leader_per_epoch": Statement("A term has at most one leader.", "5.2"),
    "stale_term_rejected": Statement(
        "A node grants and accepts nothing from an older term.", "5.1"
    ),
    "log_matching": Statement(
        "A follower stores and acknowledges entries only after a matching entry.", "5.3"
    ),
    "leader_append_only": Statement("A leader never shortens its log.", "5.3"),
    "acknowledged_entries_kept": Statement(
        "Only a conflict removes entries, and a restart keeps all that were acknowledged.", "5.3"
    ),
    "no_committed_entry_lost": Statement(
        "A node keeps the entries that it knows to be committed.", "5.4"
    ),
    "leader_completeness": Statement(
        "A leader has every entry that was committed in an earlier term.", "5.4.3"
    ),
    "commit_has_quorum": Statement(
        "A leader commits only what a quorum has acknowledged in its term.", "5.3"
    ),
    "commit_in_own_term": Statement(
        "A leader commits older entries only together with one of its own.", "5.4.2 and Figure 8"
    ),
    "commit_follows_leader": Statement(
        "A follower commits only entries that a leader has committed and confirmed.", "5.3"
    ),
    "commit_never_decreases": Statement(
        "The commit index decreases only in a restart.", "Figure 2"
    ),
    "commit_within_log": Statement("The commit index is at most the last index.", "5.3"),
    "state_machine_safety": Statement(
        "No two nodes commit or apply different entries at one index.", "5.4.3"
    ),
    "message_matches_state": Statement(
        "A message states its sender's true term, log and commit index.", "Figure 2"
    ),
    "message_was_sent": Statement(
        "Every message that arrives was sent, and every vote was requested.", "5.1"
    ),
    "applied_in_order": Statement(
        "A node applies the committed entries once each, in their order.", "Figure 2"
    ),
    **{
        rule: Statement(sentence, "Figure 2" if rule in timer_rules.RULES else "")
        for rule, sentence in progress.RULES.items()
    },
    # The rules of the line protocol.
    "no_crash": Statement("A node does not crash on its own."),
    "no_hang": Statement("A node answers every request within the time limit."),
    "no_flood": Statement("A node's output stays within the limits."),
    "memory_limit": Statement("A node stays within the memory limit."),
    "line_protocol": Statement("A node answers each request with one line of the line protocol."),
}
