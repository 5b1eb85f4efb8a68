// A conversation between two processes over a real link. It pins the envelope of messages, which their schemas do not describe.
#include "fixtures.hpp"

#include "../unit/test_environment.hpp"

#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/transport/actor_directory.hpp"
#include "synod/actors/transport/basp_codec.hpp"
#include "synod/actors/transport/basp_link.hpp"
#include "synod/actors/transport/link_broker.hpp"
#include "synod/actors/transport/link_handshake.hpp"
#include "synod/actors/transport/link_middleman.hpp"
#include "synod/actors/transport/system_config.hpp"
#include "synod/apps/library/roles/role_of.hpp"

#include <absl/strings/escaping.h>
#include <spdlog/fmt/ranges.h>

#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <future>
#include <numeric>
#include <sstream>

namespace synod::fixtures {

namespace {

using handles = std::vector<caf::strong_actor_ptr>;
/// The name and the bytes of each transmission, in order.
using recording = std::vector<std::pair<std::string, std::string>>;

// -- what the processes send --------------------------------------------------

/// A message type of a user's role.
struct users_job {
  std::string name;
  std::map<int16_t, std::vector<std::string>> parts;
  caf::optional<bool> is_urgent;
  caf::timespan limit{};
  double weight = 0;
};

template <class Inspector>
typename Inspector::result_type inspect(Inspector& f, users_job& job) {
  return f(caf::meta::type_name("job"), job.name, job.parts, job.is_urgent, job.limit, job.weight);
}

using quitting_actor = caf::typed_actor<caf::reacts_to<caf::close_atom>>;

/// Quits on request, with the text that it was spawned with.
class quitter : public quitting_actor::base {
public:
  quitter(caf::actor_config& config, std::string reason) : quitting_actor::base{config}, reason_{std::move(reason)} {}
  behavior_type make_behavior() override {
    return {[this](caf::close_atom) { quit(runtime_failure(reason_)); }};
  }

private:
  std::string reason_;
};

/// Returns a struct of zeros whose last word is 300. The bytes from a `builder` would change with each new field of the schema.
template <class Schema>
message<Schema> fixed_payload(uint64_t data_words = 2) {
  std::vector<uint64_t> words{(data_words + 1) << 32, data_words << 32}; // the segment's size, and the root pointer
  words.resize(data_words + 1);
  words.push_back(300);
  return message<Schema>::from(words).value();
}

template <class Schema>
std::string describe_payload(const message<Schema>& payload) {
  return fmt::format("{}({} bytes, {})", capnp::Schema::from<Schema>().getShortDisplayName().cStr(), payload.size_bytes(),
                     payload.words().back());
}

/// Returns a text such as "actor 100 of process 1".
std::string describe_handle(const caf::actor_control_block* actor) {
  return actor ? fmt::format("actor {} of process {}", actor->id(), to_string(actor->node()).back()) : "null";
}

// -- a process with fixed ids -------------------------------------------------

caf::node_id fixed_node_id(uint32_t process) {
  caf::node_id::default_data::host_id_type host;
  std::iota(host.begin(), host.end(), static_cast<uint8_t>(process));
  return caf::make_node_id(process, host);
}

struct fixed_id_middleman : link_middleman {
  fixed_id_middleman(caf::actor_system& system, uint32_t process) : link_middleman{system}, process{process} {}
  void init(caf::actor_system_config& config) override {
    link_middleman::init(config);
    const_cast<caf::node_id&>(system().node()) = fixed_node_id(process);
  }
  uint32_t process;
};

/// An actor system with one link. The caller holds the other end of that link, and reads and writes its bytes.
class linked_process {
  struct fixed_config : system_config {
    explicit fixed_config(uint32_t process) {
      add_message_type<users_job>("job");
      module_factories.push_back([process](caf::actor_system& system) { return new fixed_id_middleman{system, process}; });
    }
  };

  registry known_;
  fixed_config config_;
  caf::actor_system system_{config_};

public:
  explicit linked_process(uint32_t number) : config_{number}, number{number} {
    if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, sockets_) != 0)
      throw std::runtime_error{"cannot create a pair of sockets"};
    known_.add_actor_type<quitter, std::string>("quitter");
    constexpr caf::actor_id first_id = 100; // Leaves room for the actors that a system starts by itself.
    while (system_.latest_actor_id() + 1 < first_id)
      system_.next_actor_id();
    actor_ = system_.spawn([this](caf::event_based_actor* started) { return receive_with(started); });
    directory = spawn_actor_directory(known_, std::make_shared<test::test_environment>(system_), number);
    remote_actors{directory, number}.add_name("published", actor_);
    settle(); // Otherwise this work could mix with that of a step, and change the order of its frames.
  }

  ~linked_process() {
    caf::anon_send_exit(actor_, caf::exit_reason::kill);
    caf::anon_send_exit(directory, caf::exit_reason::user_shutdown);
    system_.await_all_actors_done();
    ::close(sockets_[1]);
  }

  void accept() { remote_link::accept(system_, {sockets_[0]}, caf::actor_cast<caf::strong_actor_ptr>(actor_)); }
  void connect() {
    remote_link::connect(system_, {sockets_[0]}, [this](const caf::strong_actor_ptr& published) {
      other = caf::actor_cast<caf::actor>(published);
      events.push_back("connected to " + describe_handle(published.get()));
    });
  }

  /// Runs `action` as a step of the actor `self`.
  void act(std::function<void()> action) {
    caf::anon_send(actor_, io_completed{[action](const caf::error&) { action(); }, {}});
  }

  /// Records that `self` has received something.
  void note(const std::string& what) { events.push_back(what + " from " + describe_handle(self->current_sender().get())); }

  /// A failure shows in the events.
  void feed(std::string_view bytes) { ::send(sockets_[1], bytes.data(), bytes.size(), MSG_NOSIGNAL); }

  /// Lets the process finish its work, and returns what it has sent. Leaves out heartbeats, which depend on real time.
  std::string take_output() {
    settle();
    std::string bytes, frames = std::exchange(awaited_heartbeat_, {});
    char buffer[4096];
    for (ssize_t size = 0; (size = ::recv(sockets_[1], buffer, sizeof buffer, 0)) > 0;)
      bytes.append(buffer, static_cast<size_t>(size));
    while (bytes.size() >= caf::io::basp::header_size) {
      auto header = basp_codec::read_header(bytes);
      auto frame = bytes.substr(0, caf::io::basp::header_size + header.payload_len);
      frames += header.operation == caf::io::basp::message_type::heartbeat ? "" : frame;
      bytes.erase(0, frame.size());
    }
    return frames + bytes;
  }

  /// Waits for the first frame of an idle link, and keeps it for `take_output`.
  void await_heartbeat() {
    constexpr int limit_ms = 15'000;
    pollfd input{sockets_[1], POLLIN, 0};
    ::poll(&input, 1, limit_ms);
    char buffer[caf::io::basp::header_size];
    awaited_heartbeat_.assign(buffer, static_cast<size_t>(std::max<ssize_t>(0, ::recv(sockets_[1], buffer, sizeof buffer, 0))));
    if (constexpr size_t flags_at = 3; awaited_heartbeat_.size() > flags_at) // Earlier releases ignore the flags of a heartbeat.
      awaited_heartbeat_[flags_at] &= static_cast<char>(~basp_link::reads_differences_flag);
  }

  const uint32_t number;
  caf::actor directory;
  caf::event_based_actor* self = nullptr; ///< the published actor
  caf::actor other;                       ///< the actor that the other process has published
  caf::actor found;                       ///< by the latest lookup or spawn
  std::vector<std::string> events;        ///< what has arrived; read it after `take_output`

private:
  /// Each task needs another poll and another turn of the loop. No work of this conversation takes more than a few of them.
  void settle() {
    constexpr int turns = 30;
    for (int i = 0; i < turns; ++i) {
      auto done = std::make_shared<std::promise<void>>();
      auto future = done->get_future();
      loop_scheduler::of(system_).post(loop_task{[done] { done->set_value(); }});
      future.wait();
    }
  }

  caf::behavior receive_with(caf::event_based_actor* started) {
    self = started;
    self->set_down_handler([this](const caf::down_msg& down) {
      events.push_back(fmt::format("down of {}: {}", describe_handle(down.source.get()), text_of(down.reason)));
    });
    self->set_exit_handler([this](const caf::exit_msg& exit) {
      events.push_back(fmt::format("exit of {}: {}", describe_handle(exit.source.get()), text_of(exit.reason)));
    });
    self->set_error_handler([this](const caf::error& failure) { note("unexpected error " + text_of(failure)); });
    auto note_flow_controlled = [this](caf::atom_value what, const auto& payload, uint64_t ack_offset) {
      note(fmt::format("{} {} {}", to_string(what), describe_payload(payload), ack_offset));
    };
    return {
      [](const io_completed& action) { action.then({}); },
      [this](const message<schema::Hello>& hello, const handles& roles) {
        note(fmt::format("{} [{}, {}]", describe_payload(hello), describe_handle(roles.at(0).get()),
                         describe_handle(roles.at(1).get())));
        return caf::make_message(hello, handles{caf::actor_cast<caf::strong_actor_ptr>(directory)});
      },
      [this](const users_job& job) {
        note(fmt::format("job {} {} {} {} {}", job.name, caf::deep_to_string(job.parts), job.is_urgent && *job.is_urgent,
                         job.limit.count(), job.weight));
        return uint64_t{300};
      },
      [this](status_atom) -> caf::result<void> {
        note("status");
        return invalid_input("refused");
      },
      [this](const std::string& text) { note(fmt::format("text of {} bytes", text.size())); },
      [this](const message<schema::AskHighest>& question) { note(describe_payload(question)); },
      [this](const message<schema::Highest>& answer) { note(describe_payload(answer)); },
      [this](const message<schema::P2b>& vote) { note(describe_payload(vote)); },
      [=](caf::atom_value what, const message<schema::Request>& request, uint64_t ack_offset) {
        note_flow_controlled(what, request, ack_offset);
      },
      [=, this](caf::atom_value what, const message<schema::Pvalue>& pvalue, uint64_t ack_offset) {
        note_flow_controlled(what, pvalue, ack_offset);
        if (std::exchange(last_pvalue_, pvalue.content()) == pvalue.content())
          events.emplace_back("the block of the previous pvalue");
      },
    };
  }

  int sockets_[2] = {-1, -1}; // The link owns the first one.
  caf::actor actor_;
  block_ptr last_pvalue_;
  std::string awaited_heartbeat_;
};

// -- the conversation ---------------------------------------------------------

/// Process 1 connects to process 2. Each one receives only recorded bytes, and its output is compared with the recording.
class conversation {
public:
  /// If `records`, the output of the processes is first added to `recorded`.
  conversation(recording& recorded, bool records, std::vector<std::string>& results)
    : recorded_{recorded}, records_{records}, results_{results} {}

  /// Add new steps at the end, because each step affects the ids in the later ones.
  void run() {
    const_cast<size_t&>(lane_turns::chunk_bytes) = chunk_bytes; // The protocol allows any size.
    pass_tls_handshake();
    first_.connect();
    second_.accept();
    exchange("handshake");
    send_requests();
    send_frequent_messages();
    step("chunks of values", [&] { send(p2a_atom_v, fixed_payload<schema::Pvalue>(chunk_bytes / 8), uint64_t{4}); });
    step("chunks of the background", [&] { send(std::string(chunk_bytes, 'x')); });
    first_.await_heartbeat();
    exchange("heartbeat");
    spawn_and_stop_an_actor();
    step("message of a third process", [&] {
      auto third = link_broker::of(first_.self->system()).proxies().get_or_put(fixed_node_id(3), 7);
      caf::send_as(caf::actor_cast<caf::actor>(third), first_.other, std::string{"relayed"});
    });
  }

private:
  static constexpr size_t chunk_bytes = 512;

  /// TLS is random. But its first message proves the key and names the sender, so it can be replayed.
  void pass_tls_handshake() {
    cluster config;
    config.name = "samples";
    config.secrets = {std::string(32, 's')};
    auto keys = std::make_shared<cluster_keys>(config);
    link_handshake::options of_first{keys, "a", "first"}, of_second{keys, "b", "second"};
    link_handshake connecting{tls_side::connects, of_first}, accepting{tls_side::accepts, of_second},
      replayed{tls_side::accepts, of_second};
    auto hello = connecting.take_output();
    replayed.receive(transmission("TLS hello", hello));
    add_result("TLS hello", "is accepted", replayed.refusal().value_or("from node " + replayed.other_node()));
    auto identity = std::string_view{hello}.substr(std::min(hello.find(keys->first().value().id), hello.size()));
    add_result("TLS hello", "has the identity",
               printable(identity.substr(0, identity.find(config.name) + config.name.size()), 80));
    for (auto version = protocol_versions.oldest; version <= protocol_versions.newest; ++version)
      if (auto name = fmt::format("synod/{}", version); hello.find(name) != hello.npos)
        add_result("TLS hello", "offers " + name, "yes");

    accepting.receive(hello);
    connecting.receive(accepting.take_output());
    accepting.receive(connecting.take_output());
    auto decrypted = connecting.finish(-1).tls;
    decrypted->receive(accepting.take_output());
    char text[80];
    add_result("TLS hello", "is answered with", printable({text, decrypted->read(text, sizeof text).value_or(0)}, sizeof text));
  }

  void send_requests() {
    auto note_error = [this](const caf::error& why) {
      first_.note(fmt::format("error {} {} {}", to_string(why.category()), why.code(), text_of(why)));
    };
    step("hello with handles", [&] {
      auto on_reply = [this](const message<schema::Hello>& hello, const handles& roles) {
        first_.note(fmt::format("{} [{}]", describe_payload(hello), describe_handle(roles.at(0).get())));
        first_.self->send(first_.directory, peer{second_.number, actor_directory_name, roles[0]});
      };
      first_.self->request(first_.other, caf::infinite, fixed_payload<schema::Hello>(), handles{first_.self->ctrl(), nullptr})
        .then(on_reply, note_error);
    });
    step("request with a user's type", [&] {
      users_job job{"name", {{int16_t{-2}, {"one", "two"}}}, true, std::chrono::seconds{3}, -0.25};
      first_.self->request(first_.other, caf::infinite, job)
        .then([this](uint64_t reply) { first_.note(std::to_string(reply)); }, note_error);
    });
    step("error response", [&] {
      first_.self->request(first_.other, caf::infinite, status_atom_v).then([this] { first_.note("no error"); }, note_error);
    });
  }

  /// These messages take the path through basp_codec.hpp.
  void send_frequent_messages() {
    auto pvalue = fixed_payload<schema::Pvalue>();
    step("ask highest", [&] { send(fixed_payload<schema::AskHighest>()); });
    step("highest", [&] { send(fixed_payload<schema::Highest>()); });
    step("p2b", [&] { send(fixed_payload<schema::P2b>()); });
    step("forwarded request", [&] { send(forward_atom_v, fixed_payload<schema::Request>(), uint64_t{1}); });
    step("pvalue", [&] { send(p2a_atom_v, pvalue, uint64_t{2}); });
    step("repeated pvalue", [&] { send(decision_atom_v, pvalue, uint64_t{3}); });
  }

  void spawn_and_stop_an_actor() {
    auto on_handle = [this](auto handle) {
      first_.found = handle ? caf::actor_cast<caf::actor>(*handle) : nullptr;
      first_.events.push_back(handle ? describe_handle(first_.found.address().get()) : text_of(handle.error()));
    };
    remote_actors actors{first_.directory, first_.number};
    step("lookup", [&] { actors.lookup<caf::actor>(first_.self, second_.number, "published", on_handle); });
    step("spawn and monitor", [&] {
      actors.spawn<quitting_actor>(first_.self, second_.number, "quitter", caf::make_message("it was asked to"), on_handle);
    });
    step("link", [&] {
      first_.self->monitor(first_.found);
      first_.self->link_to(first_.found);
    });
    step("exit and down", [&] { first_.self->send(first_.found, caf::close_atom::value); });
  }

  void send(auto... elements) { first_.self->send(first_.other, std::move(elements)...); }

  void step(const std::string& name, std::function<void()> action_of_first) {
    first_.act(std::move(action_of_first));
    exchange(name);
  }

  /// The processes take turns to send.
  void exchange(const std::string& name) {
    constexpr int turns = 6;
    std::string difference;
    for (int turn = 1; turn <= turns; ++turn) {
      auto [from, to] = turn % 2 == 1 ? std::pair{&first_, &second_} : std::pair{&second_, &first_};
      auto sent = from->take_output();
      auto expected = transmission(fmt::format("{}, turn {}, from {}", name, turn, from->number), sent);
      if (sent != expected && difference.empty())
        difference = fmt::format("in turn {}: {}", turn, absl::BytesToHexString(sent));
      to->feed(expected);
    }
    add_result(name, "sends", difference.empty() ? "the recorded bytes" : difference);
    for (auto* process : {&first_, &second_})
      if (auto events = std::exchange(process->events, {}); !events.empty())
        add_result(name, fmt::format("gives process {}", process->number), fmt::to_string(fmt::join(events, "; ")));
  }

  /// Returns the recorded bytes of that name.
  std::string transmission(const std::string& name, const std::string& sent) {
    if (records_ && !sent.empty())
      recorded_.emplace_back(name, sent);
    auto found = std::ranges::find(recorded_, name, &recording::value_type::first);
    return found == recorded_.end() ? "" : found->second;
  }

  void add_result(const std::string& name, const std::string& aspect, const std::string& result) {
    results_.push_back(fmt::format("connection: {} {} => {}", name, aspect, result));
  }

  recording& recorded_;
  bool records_;
  std::vector<std::string>& results_;
  linked_process first_{1}, second_{2};
};

/// The function of Abseil in Debian 12 is deprecated in later versions.
std::string bytes_of_hex(const std::string& digits) {
  std::string bytes;
  for (size_t i = 0; i < digits.size(); i += 2)
    bytes += static_cast<char>(std::stoi(digits.substr(i, 2), nullptr, 16));
  return bytes;
}

} // namespace

void write_connection(const fixture_directory& to) {
  recording recorded;
  std::vector<std::string> ignored;
  conversation{recorded, true, ignored}.run();
  std::string lines;
  for (auto& [name, bytes] : recorded)
    lines += fmt::format("{}: {}\n", name, absl::BytesToHexString(bytes));
  write_file(to.path / "connection", lines);
}

void replay_connection(fixture_directory& from) {
  recording recorded;
  std::istringstream lines{read_file(from.path / "connection")};
  for (std::string name, digits; std::getline(lines >> std::ws, name, ':') && lines >> digits;)
    recorded.emplace_back(name, bytes_of_hex(digits));
  conversation{recorded, false, from.results}.run();
}

} // namespace synod::fixtures
