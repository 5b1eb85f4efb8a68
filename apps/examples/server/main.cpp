// server: a routing table over HTTP. The program owns its cluster, so it needs no cluster file and no synod-ctl.
#include "http_port.hpp"
#include "routes.hpp"

#include <CLI/CLI.hpp>
#include <spdlog/sinks/stdout_sinks.h>
#include <spdlog/spdlog.h>

#include <charconv>
#include <csignal>
#include <iostream>
#include <sstream>

namespace {

using namespace std::chrono_literals;
using httplib::Request;
using httplib::Response;
using node = synod::node<routes::table>;

constexpr size_t data_threads = 64, admin_threads = 8;
constexpr auto call_timeout = 5s;

constexpr auto* endpoints =
  R"(The variable CLUSTER_SECRET has the secrets, one in each line. Nodes on the loopback, or with --certificate, need none.

At --port:
  PUT /routes/KEY, DELETE /routes/KEY    the header Position names a state with this write
  PUT /sessions/NAME?ttl-ms=N            opens or renews a session
  PUT /routes/KEY?session=NAME           the route ends with that session
  GET /routes/KEY                        has every acknowledged write; needs a majority
  GET /routes/KEY?max-age-ms=N           needs no other node; the header Age-Ms has the age
  GET /routes/KEY?after=POSITION         the same, but waits until this node has that state
At --admin-port, on 127.0.0.1:
  GET /status, GET /metrics
  GET /problems                          of all nodes
  GET /ok-to-stop                        has the status 200 if the cluster can spare this node
  POST /bootstrap                        creates the cluster; once, and never from a script that starts the server
  PUT /members/NAME                      adds or moves a node; the body is its --address
  DELETE /members/NAME
  POST /lead, POST /step-down
  POST /compare-states
  POST /backup                           the body is the path of the new file
  PUT /secrets                           the body is the next value of CLUSTER_SECRET)";

struct flags {
  std::string name, address, data_directory, host = "127.0.0.1";
  std::vector<std::pair<std::string, std::string>> members;
  std::vector<std::string> seeds;
  std::vector<std::filesystem::path> restored;
  synod::node_certificates tls;
  bool past_gaps = false;
  uint16_t port = 0, admin_port = 0;
};

flags parse(int argc, char** argv) {
  flags given;
  CLI::App program{"A replicated routing table."};
  program.add_option("--name", given.name, "The name of this node")->required();
  program.add_option("--address", given.address, "HOST:PORT, at which other nodes reach this one")->required();
  program.add_option("--member", given.members, "NAME=HOST:PORT of another first member")->delimiter('=');
  program.add_option("--seed", given.seeds, "HOST:PORT of any member; an empty node needs this or --member to find its cluster");
  auto* certificate = program.add_option("--certificate", given.tls.certificate, "Names this node, for its links to the others");
  certificate->needs(program.add_option("--key", given.tls.key, "The key of that certificate")->needs(certificate));
  certificate->needs(
    program.add_option("--authorities", given.tls.authorities, "Have signed those of all nodes")->needs(certificate));
  auto* restore =
    program.add_option("--restore", given.restored, "Only creates --data-dir, from a backup or surviving directories");
  program.add_flag("--past-gaps", given.past_gaps, "Restores although acknowledged writes are missing")->needs(restore);
  program.add_option("--data-dir", given.data_directory, "The directory for durable state")->required();
  program.add_option("--host", given.host, "The address of --port")->capture_default_str();
  program.add_option("--port", given.port, "The HTTP port for clients")->required();
  program.add_option("--admin-port", given.admin_port, "The HTTP port for operators")->required();
  program.footer(endpoints);
  try {
    program.parse(argc, argv);
  } catch (const CLI::ParseError& why) {
    std::exit(program.exit(why) == 0 ? 0 : 2);
  }
  return given;
}

std::vector<std::string> lines_of(const std::string& text) {
  std::vector<std::string> lines;
  std::istringstream all{text};
  for (std::string line; std::getline(all, line);)
    lines.push_back(line);
  return lines;
}

synod::node_options options_of(const flags& given) {
  synod::cluster_options cluster{.name = "routes", .nodes = {{given.name, given.address}}, .seeds = given.seeds};
  for (auto& [name, address] : given.members)
    cluster.nodes.push_back({name, address});
  if (auto* secret = std::getenv("CLUSTER_SECRET"))
    cluster.secrets = lines_of(secret);
  if (!given.tls.certificate.empty())
    cluster.node_tls = given.tls;
  synod::node_options options;
  options.name = given.name;
  options.data_directory = given.data_directory;
  options.cluster = std::move(cluster);
  options.logger = spdlog::stderr_logger_mt(given.name);
  options.handles_crashes = true;
  return options;
}

void print(const synod::restore_report& report) {
  for (auto& warning : report.warnings)
    std::cout << "warning: " << warning << "\n";
  for (auto& gap : report.gaps)
    std::cout << "gap: " << gap.text << "\n";
  for (auto& command : report.failed_commands)
    std::cout << "fails: " << command << "\n";
  if (report.backup.empty() && !report.has_majority)
    std::cout << "warning: only a minority of the logs survives, so acknowledged writes may be missing\n";
}

/// The next start without --restore runs the new cluster. A start never restores, because it could discard later writes.
int restore(const flags& given) try {
  print(synod::restore(routes::machine(), options_of(given), given.restored, {.past_gaps = given.past_gaps}));
  std::cout << "restored: start this node, start the others with empty directories, and add them" << std::endl;
  return 0;
} catch (const synod::gap_error& why) {
  print(why.report());
  throw;
}

/// The program's own figures.
struct counters {
  std::atomic<uint64_t> requests = 0;
  std::atomic<size_t> waiting = 0; // for a majority
};

/// Without a majority, calls wait until their timeout. A limit keeps some threads free for local reads.
auto wait_for(counters& counted, const auto& call) {
  auto leave = [](counters* all) { --all->waiting; };
  const std::unique_ptr<counters, decltype(leave)> entered{&counted};
  if (++counted.waiting > data_threads * 3 / 4)
    throw synod::not_performed{"too many requests wait for the cluster"};
  return call().get();
}

uint32_t milliseconds_in(const Request& request, const std::string& parameter) {
  auto text = request.get_param_value(parameter);
  uint32_t count = 0;
  if (auto [end, problem] = std::from_chars(text.data(), text.data() + text.size(), count); problem != std::errc{} || *end)
    throw std::invalid_argument{parameter + ": expected a number of milliseconds"};
  return count;
}

void report(routes::refusal why, Response& response) {
  constexpr const char* texts[] = {"the target is too long\n", "the table is full\n", "the session is not open\n"};
  response.status = 409;
  response.set_content(texts[std::to_underlying(why)], "text/plain");
}

std::optional<std::string> read_locally(const node& own, const Request& request, Response& response) {
  auto result =
    own.read_local(routes::find{request.matches[1]}, std::chrono::milliseconds{milliseconds_in(request, "max-age-ms")}).get();
  response.set_header("Age-Ms", std::to_string(result.age.count()));
  return result.value;
}

std::optional<std::string> read_after(const node& own, counters& counted, const Request& request) {
  auto after = synod::parse_position(request.get_param_value("after"));
  if (!after)
    throw std::invalid_argument{"after: expected the header Position of a write"};
  return wait_for(counted, [&] { return own.read_local(routes::find{request.matches[1]}, *after, call_timeout); }).value;
}

void serve_clients(routes::http_port& port, const node& own, counters& counted) {
  constexpr auto* route = "/routes/([^/]{1,256})";
  port.set_logger([&](auto&, auto&) { ++counted.requests; });
  auto write = [&](const auto& command, Response& response) {
    auto written = wait_for(counted, [&] { return own.client().write_with_position(command, call_timeout); });
    response.set_header("Position", to_string(written.position));
    if (!written.value)
      report(written.value.error(), response);
  };
  port.Put(route, [=](const Request& request, Response& response) {
    write(routes::put{request.matches[1], request.body, request.get_param_value("session")}, response);
  });
  port.Put("/sessions/([^/]{1,256})", [=](const Request& request, Response& response) {
    write(routes::keep_alive{request.matches[1], milliseconds_in(request, "ttl-ms")}, response);
  });
  port.Delete(route, [=](const Request& request, Response& response) { write(routes::erase{request.matches[1]}, response); });
  port.Get(route, [&](const Request& request, Response& response) {
    auto read = [&] { return own.client().call(routes::find{request.matches[1]}, call_timeout); };
    auto target = request.has_param("after")        ? read_after(own, counted, request)
                  : request.has_param("max-age-ms") ? read_locally(own, request, response)
                                                    : wait_for(counted, read);
    response.status = target ? 200 : 404;
    response.set_content(target.value_or(""), "text/plain");
  });
}

std::string text_of(const synod::node_status& status) {
  auto text =
    fmt::format("ready: {}\nleader: {}\nslot: {}\nlag: {}\n", status.is_ready_for_writes ? "yes" : status.why_not_ready,
                status.leader.value_or("none"), status.slot, status.lag ? fmt::format("{} ms", status.lag->count()) : "unknown");
  text += fmt::format("release: {}\nversion: {}\n", status.release, to_string(status.version));
  for (auto& member : status.members)
    text += fmt::format("member: {} {} {}\n", member.name, member.address, member.is_connected ? "connected" : "unreachable");
  for (auto& joiner : status.joiners)
    text += fmt::format("joiner: {} {}\n", joiner.name, joiner.has_caught_up ? "has caught up" : "catches up");
  for (auto& problem : status.problems)
    text += fmt::format("problem: {}\n", problem.text);
  return text;
}

void serve_operators(routes::http_port& port, const node& own, const counters& counted) {
  auto returning = [](auto text) {
    return [text](const Request& request, Response& response) { response.set_content(text(request), "text/plain"); };
  };
  constexpr auto* member = "/members/([^/]{1,64})";
  port.Get("/status", returning([&](auto&) { return text_of(own.status()); }));
  port.Get("/metrics", returning([&](auto&) {
             return fmt::format("# TYPE server_requests_total counter\nserver_requests_total {}\n{}", counted.requests.load(),
                                own.metrics());
           }));
  port.Post("/bootstrap", returning([&](auto&) { return own.bootstrap() + "\n"; }));
  port.Put(member, returning([&](const Request& request) { return own.add_node({request.matches[1], request.body}) + "\n"; }));
  port.Delete(member, returning([&](const Request& request) { return own.remove_node(request.matches[1]) + "\n"; }));
  port.Post("/lead", returning([&](auto&) { return own.lead() + "\n"; }));
  port.Post("/step-down", returning([&](auto&) { return own.step_down() + "\n"; }));
  port.Post("/backup", [&](const Request& request, Response&) { own.backup(request.body); });
  port.Put("/secrets", [&](const Request& request, Response&) { own.set_secrets(lines_of(request.body)); });
  port.Get("/ok-to-stop", [&](auto&, Response&) {
    if (auto reason = own.why_not_stop())
      throw synod::not_performed{*reason};
  });
  port.Get("/problems", [&](auto&, Response& response) {
    for (auto& problem : own.cluster_problems())
      response.body += fmt::format("{}: {}\n", problem.code, problem.text);
  });
  port.Post("/compare-states", [&](auto&, Response&) {
    if (auto problems = own.compare_states().problems; !problems.empty())
      throw std::runtime_error{problems.front()};
  });
}

} // namespace

int main(int argc, char** argv) try {
  auto given = parse(argc, argv);
  if (!given.restored.empty())
    return restore(given);
  sigset_t stop_signals;
  sigemptyset(&stop_signals);
  sigaddset(&stop_signals, SIGINT);
  sigaddset(&stop_signals, SIGTERM);
  pthread_sigmask(SIG_BLOCK, &stop_signals, nullptr); // All later threads inherit the mask, so only `sigwait` gets the signals.

  node own{routes::machine(), options_of(given)};
  counters counted;
  routes::http_port data{data_threads}, admin{admin_threads};
  serve_clients(data, own, counted);
  serve_operators(admin, own, counted);
  data.start(given.host, given.port);
  admin.start("127.0.0.1", given.admin_port);

  const std::jthread removal{[&] {
    own.wait(); // Returns after `stop`, or when an operator has removed this node.
    ::kill(::getpid(), SIGTERM);
  }};
  int received = 0;
  sigwait(&stop_signals, &received);
  data.close();
  own.stop();      // Transfers the leadership, and ends all calls, so that the ports can stop.
  std::thread{[] { // The ports wait for their clients, and a slow one must not keep the process alive.
    std::this_thread::sleep_for(2s);
    std::_Exit(0);
  }}
    .detach();
} catch (const synod::start_error& why) {
  std::cerr << "error: " << why.what() << std::endl;
  return why.is_bad_input() ? 2 : 1;
} catch (const std::exception& why) {
  std::cerr << "error: " << why.what() << std::endl;
  return 1;
}
