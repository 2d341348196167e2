// Puts Canonical's C library for Raft behind the line protocol, as an example of testing a library.
// It replaces the library's disk, network and clock, and finishes every write within its answer.
//
//   apt-get install libraft-dev libjansson-dev
//   cc bench/accuracy/libraft_node.c -o libraft_node -lraft -ljansson
//   electionlab test-raft -- ./libraft_node
//
// It is written for version 0.15. No run is long enough for the library to take a snapshot.

#include <assert.h>
#include <jansson.h>
#include <raft.h>
#include <stdlib.h>
#include <string.h>

enum { tick_ms = 10, max_pending = 1000 };

static struct raft node;
static struct raft_buffer members;  // the content of entry 1
static raft_io_tick_cb tick;
static raft_io_recv_cb receive;
static json_t *request, *answer, *disk;

// The library must not be called back from within its own call.
static struct {
    struct raft_io_send* send;
    struct raft_io_append* append;
} pending[max_pending];
static int pending_count;

static json_int_t number(json_t* object, const char* key) {
    return (json_int_t)json_number_value(json_object_get(object, key));
}

static bool is(json_t* object, const char* key, const char* text) {
    return strcmp(json_string_value(json_object_get(object, key)), text) == 0;
}

static void add(const char* key, json_t* item) {
    json_array_append_new(json_object_get(answer, key), item);
}

static json_t* append_entries(json_t* list, const struct raft_entry* entries, size_t count) {
    for (const struct raft_entry* e = entries; e != entries + count; ++e) {
        json_t* value = e->type == RAFT_COMMAND ? json_integer(*(json_int_t*)e->buf.base) : NULL;
        json_array_append_new(
            list, json_pack("{sI si so?}", "term", e->term, "type", e->type, "value", value));
    }
    return list;
}

// The library expects the contents of all entries in one allocation, and frees it.
static struct raft_entry* read_entries(json_t* list) {
    const size_t count = json_array_size(list);
    if (count == 0) {
        return NULL;
    }
    struct raft_entry* entries = raft_calloc(count, sizeof *entries);
    char* batch = raft_calloc(count, members.len);
    for (size_t i = 0; i < count; ++i) {
        json_t* entry = json_array_get(list, i);
        json_int_t value = number(entry, "value"), type = number(entry, "type");
        struct raft_buffer content =
            type == RAFT_CHANGE ? members : (struct raft_buffer){&value, sizeof value};
        content.base = memcpy(batch + i * members.len, content.base, content.len);
        entries[i] = (struct raft_entry){number(entry, "term"), type, content, batch};
    }
    return entries;
}

// --- The disk ---

static json_t* changed_disk(void) {
    json_object_set(answer, "store", disk);
    return disk;
}

static int load(struct raft_io* io, raft_term* term, raft_id* vote, struct raft_snapshot** snapshot,
                raft_index* first, struct raft_entry** entries, size_t* count) {
    *term = number(disk, "term");
    *vote = number(disk, "vote");
    *snapshot = NULL;
    *first = 1;
    *entries = read_entries(json_object_get(disk, "log"));
    *count = json_array_size(json_object_get(disk, "log"));
    return 0;
}

static int set_vote(struct raft_io* io, raft_id vote) {
    return json_object_set_new(changed_disk(), "vote", json_integer(vote));
}

static int set_term(struct raft_io* io, raft_term term) {
    return set_vote(io, 0) || json_object_set_new(disk, "term", json_integer(term));
}

static int append(struct raft_io* io, struct raft_io_append* write,
                  const struct raft_entry entries[], unsigned count, raft_io_append_cb done) {
    append_entries(json_object_get(changed_disk(), "log"), entries, count);
    write->cb = done;
    assert(pending_count < max_pending);
    pending[pending_count++].append = write;
    return 0;
}

static int truncate_from(struct raft_io* io, raft_index index) {
    while (json_array_remove(json_object_get(changed_disk(), "log"), index - 1) == 0) {
    }
    return 0;
}

// --- The network ---

static json_t* write_message(const struct raft_message* m) {
    const struct raft_request_vote* ask = &m->request_vote;
    const struct raft_request_vote_result* vote = &m->request_vote_result;
    const struct raft_append_entries* copy = &m->append_entries;
    const struct raft_append_entries_result* copied = &m->append_entries_result;
    switch (m->type) {
        case RAFT_IO_REQUEST_VOTE:
            return json_pack("{ss sI sI sI}", "kind", "RequestVote", "term", ask->term,
                             "last_log_index", ask->last_log_index, "last_log_term",
                             ask->last_log_term);
        case RAFT_IO_REQUEST_VOTE_RESULT:
            return json_pack("{ss sI sb}", "kind", "RequestVoteReply", "term", vote->term,
                             "vote_granted", vote->vote_granted);
        case RAFT_IO_APPEND_ENTRIES:
            return json_pack("{ss sI sI sI sI so}", "kind", "AppendEntries", "term", copy->term,
                             "prev_log_index", copy->prev_log_index, "prev_log_term",
                             copy->prev_log_term, "leader_commit", copy->leader_commit, "entries",
                             append_entries(json_array(), copy->entries, copy->n_entries));
        case RAFT_IO_APPEND_ENTRIES_RESULT:
            return json_pack("{ss sI sb sI sI}", "kind", "AppendEntriesReply", "term", copied->term,
                             "success", copied->rejected == 0, "rejected", copied->rejected,
                             "match_index", copied->last_log_index);
        default:
            abort();
    }
}

static struct raft_message read_message(raft_id from, json_t* j) {
    struct raft_message m = {.server_id = from,
                             .server_address = node.configuration.servers[from - 1].address};
    const raft_term term = number(j, "term");
    json_t* entries = json_object_get(j, "entries");
    if (is(j, "kind", "RequestVote")) {
        m.type = RAFT_IO_REQUEST_VOTE;
        m.request_vote = (struct raft_request_vote){term, from, number(j, "last_log_index"),
                                                    number(j, "last_log_term")};
    } else if (is(j, "kind", "RequestVoteReply")) {
        m.type = RAFT_IO_REQUEST_VOTE_RESULT;
        m.request_vote_result = (struct raft_request_vote_result){
            term, json_is_true(json_object_get(j, "vote_granted")), raft_tribool_false};
    } else if (is(j, "kind", "AppendEntries")) {
        m.type = RAFT_IO_APPEND_ENTRIES;
        m.append_entries = (struct raft_append_entries){term,
                                                        number(j, "prev_log_index"),
                                                        number(j, "prev_log_term"),
                                                        number(j, "leader_commit"),
                                                        read_entries(entries),
                                                        json_array_size(entries)};
    } else {
        m.type = RAFT_IO_APPEND_ENTRIES_RESULT;
        m.append_entries_result = (struct raft_append_entries_result){term, number(j, "rejected"),
                                                                      number(j, "match_index")};
    }
    return m;
}

static int send_message(struct raft_io* io, struct raft_io_send* send, const struct raft_message* m,
                        raft_io_send_cb done) {
    add("send", json_pack("{sI so}", "to", m->server_id, "message", write_message(m)));
    send->cb = done;
    assert(pending_count < max_pending);
    pending[pending_count++].send = send;
    return 0;
}

// --- The clock, the state machine and the requests ---

static int init(struct raft_io* io, raft_id id, const char* address) { return 0; }
static raft_time now(struct raft_io* io) { return number(request, "now_ms"); }
static int draw(struct raft_io* io, int low, int high) { return low + rand() % (high - low); }
static void forget(struct raft_apply* proposal, int status, void* result) { free(proposal); }

static int listen_to(struct raft_io* io, unsigned ms, raft_io_tick_cb on_tick,
                     raft_io_recv_cb on_message) {
    tick = on_tick;
    receive = on_message;
    return 0;
}

static int apply(struct raft_fsm* fsm, const struct raft_buffer* content, void** result) {
    add("apply",
        json_pack("{sI sI}", "index", node.last_applied + 1, "value", *(json_int_t*)content->base));
    return 0;
}

static struct raft_fsm fsm = {.version = 1, .apply = apply};
static struct raft_io io = {.version = 1,
                            .init = init,
                            .load = load,
                            .start = listen_to,
                            .set_term = set_term,
                            .set_vote = set_vote,
                            .send = send_message,
                            .append = append,
                            .truncate = truncate_from,
                            .time = now,
                            .random = draw};

static void start(void) {
    struct raft_configuration configuration;
    raft_configuration_init(&configuration);
    for (int id = 1; id <= number(request, "nodes"); ++id) {
        raft_configuration_add(&configuration, id, (char[]){'0' + id, 0}, RAFT_VOTER);
    }
    raft_configuration_encode(&configuration, &members);
    disk = json_incref(json_object_get(request, "stored"));
    if (json_is_null(disk)) {
        disk = json_pack("{si s[{si si}]}", "term", 1, "log", "term", 1, "type", RAFT_CHANGE);
    }
    srand(number(request, "seed"));
    const raft_id id = number(request, "node");
    raft_init(&node, &io, &fsm, id, configuration.servers[id - 1].address);
    raft_set_election_timeout(&node, 200);
    raft_set_heartbeat_timeout(&node, 40);
    if (raft_start(&node) != 0) {
        abort();
    }
    json_object_set_new(answer, "tick_ms", json_integer(tick_ms));
}

static void handle_request(void) {
    if (is(request, "op", "start")) {
        start();
    } else if (is(request, "op", "timer")) {
        tick(&io);
    } else if (is(request, "op", "message")) {
        struct raft_message m =
            read_message(number(request, "from"), json_object_get(request, "message"));
        receive(&io, &m);
    } else if (node.state == RAFT_LEADER) {
        struct raft_buffer content = {raft_malloc(sizeof(json_int_t)), sizeof(json_int_t)};
        *(json_int_t*)content.base = number(request, "value");
        raft_apply(&node, calloc(1, sizeof(struct raft_apply)), &content, 1, forget);
    }
    for (int i = 0; i < pending_count; ++i) {
        if (pending[i].append) {
            pending[i].append->cb(pending[i].append, 0);
        } else if (pending[i].send->cb) {
            pending[i].send->cb(pending[i].send, 0);
        }
        pending[i].append = NULL;
    }
    pending_count = 0;
}

int main(void) {
    const char* roles[] = {"unavailable", "follower", "candidate", "leader"};
    while ((request = json_loadf(stdin, JSON_DISABLE_EOF_CHECK, NULL))) {
        answer = json_pack("{s[] s[]}", "send", "apply");
        handle_request();
        json_object_update_new(
            answer,
            json_pack("{ss sI sI sI}", "role", roles[node.state], "term", node.current_term,
                      "last_log_index", raft_last_index(&node), "commit_index", node.commit_index));
        json_dumpf(answer, stdout, JSON_COMPACT);
        putchar('\n');
        fflush(stdout);
        json_decref(answer);
        json_decref(request);
    }
}
