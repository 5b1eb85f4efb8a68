// synod-bench: measures the throughput and latency of servers that speak the Redis protocol.
#include "load.hpp"
#include "report.hpp"

#include "synod/actors/node/config/config_files.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/units.hpp"
#include "synod/actors/transport/certificates.hpp"
#include "synod/apps/library/command_line/command_line.hpp"
#include "synod/apps/library/command_line/terminal_progress.hpp"
#include "synod/messages/versions.hpp"

#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>
#include <spdlog/fmt/fmt.h>
#include <sys/resource.h>

#include <charconv>
#include <cmath>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iostream>

namespace {

using synod::bench::options;

/// Parses HOST:PORT. Returns false if the text is invalid.
bool parse_target(const std::string& text, options::endpoint& into) {
  auto colon = text.rfind(':');
  if (colon == std::string::npos || colon == 0)
    return false;
  into = {text.substr(0, colon), text.substr(colon + 1)};
  auto opened = into.host.front() == '[', closed = into.host.back() == ']';
  if (opened && closed)
    into.host = into.host.substr(1, into.host.size() - 2);
  uint16_t port = 0;
  auto* end = into.port.data() + into.port.size();
  auto parsed = std::from_chars(into.port.data(), end, port);
  return opened == closed && !into.host.empty() && parsed.ec == std::errc{} && parsed.ptr == end && port > 0;
}

/// Parses BYTES or MIN-MAX. Returns false if the text is invalid.
bool parse_value_bytes(const std::string& text, options& into) {
  auto dash = text.find('-');
  auto min_bytes = synod::parse_size(text.substr(0, dash));
  auto max_bytes = dash == text.npos ? min_bytes : synod::parse_size(text.substr(dash + 1));
  if (!min_bytes || !max_bytes || *min_bytes > *max_bytes)
    return false;
  into.min_value_bytes = static_cast<size_t>(*min_bytes);
  into.max_value_bytes = static_cast<size_t>(*max_bytes);
  return into.max_value_bytes <= options::max_value;
}

/// Parses uniform, zipfian or zipfian:THETA. Returns false if the text is invalid.
bool parse_distribution(const std::string& text, options& into) {
  constexpr double usual_skew = 0.99;
  if (text == "uniform") {
    into.skew = 0;
    return true;
  }
  if (text == "zipfian") {
    into.skew = usual_skew;
    return true;
  }
  constexpr std::string_view name = "zipfian:";
  if (!text.starts_with(name))
    return false;
  char* end = nullptr;
  into.skew = std::strtod(text.c_str() + name.size(), &end);
  return *end == '\0' && into.skew > 0 && into.skew < 1;
}

struct credential_files {
  bool tls = false;
  std::string password, authorities, certificate, key;
};

void add_credential_options(CLI::App& app, options& settings, credential_files& files) {
  app.add_option("--user", settings.user, "Logs in as this user, if there is a password")->capture_default_str();
  app.add_option("--password-file", files.password, "File with the password in its first line (default: $SYNOD_PASSWORD)")
    ->type_name("PATH");
  auto* tls = app.add_flag("--tls", files.tls, "Connects with TLS and verifies the server's certificate");
  app.add_option("--tls-authorities", files.authorities, "PEM file with the trusted authorities (default: the system's)")
    ->type_name("PATH")
    ->needs(tls);
  auto* certificate =
    app.add_option("--tls-certificate", files.certificate, "PEM file with a client certificate")->type_name("PATH")->needs(tls);
  certificate->needs(
    app.add_option("--tls-key", files.key, "PEM file with the key of that certificate")->type_name("PATH")->needs(certificate));
}

caf::error load_credentials(const credential_files& files, options& into) {
  if (!files.password.empty()) {
    auto text = synod::read_password(files.password);
    if (!text)
      return text.error();
    into.password = *text;
  } else if (auto* variable = std::getenv("SYNOD_PASSWORD")) {
    into.password = variable;
  }
  if (!files.tls)
    return {};
  auto context = synod::load_certificates(synod::tls_side::connects, {files.certificate, files.key, files.authorities});
  if (!context)
    return context.error();
  into.tls = *context;
  return {};
}

/// Each connection takes a descriptor.
void raise_descriptor_limit() {
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0)
    return;
  limit.rlim_cur = limit.rlim_max;
  ::setrlimit(RLIMIT_NOFILE, &limit);
}

bool write_histogram(const std::string& file, const synod::bench::latencies& histogram) {
  if (histogram.count() == 0)
    return true;
  std::ofstream out{file};
  out << synod::bench::percentiles_text(histogram) << std::flush;
  if (!out)
    std::cerr << "error: cannot write " << file << std::endl;
  return static_cast<bool>(out);
}

/// The output options.
struct output {
  std::string histogram;
  bool json;
  bool quiet;
};

int print_results(const options& settings, const output& how, const caf::error& problem, const synod::bench::results& outcome) {
  if (problem)
    std::cerr << "error: " << synod::text_of(problem) << std::endl;
  if (problem && outcome.seconds == 0)
    return synod::exit_status::failed;
  if (how.json)
    std::cout << report_json(settings, outcome).dump(2) << std::endl;
  else
    std::cout << report_text(settings, outcome) << std::flush;
  auto& file = how.histogram;
  auto written =
    file.empty()
    || (write_histogram(file + ".writes.hgrm", outcome.writes) && write_histogram(file + ".reads.hgrm", outcome.reads));
  if (outcome.in_time == 0)
    std::cerr << "error: no command succeeded during the measurement" << std::endl;
  return !problem && written && std::cout && outcome.in_time > 0 ? synod::exit_status::clean : synod::exit_status::failed;
}

synod::bench::load::progress progress_printer(synod::terminal_progress& on, bool quiet) {
  return [&on, quiet](const char* phase, double share, double rate) {
    if (!quiet)
      on.show(fmt::format("{}: {:.0f} %, {:.0f} commands a second", phase, 100 * share, rate));
  };
}

int run(const options& settings, const output& how) {
  synod::terminal_progress progress;
  synod::bench::load load{settings, progress_printer(progress, how.quiet)};
  auto problem = load.run();
  progress.clear();
  return print_results(settings, how, problem, load.measured());
}

} // namespace

int main(int argc, char** argv) {
  options settings;
  std::vector<std::string> targets;
  std::string distribution = "uniform", value_bytes = "64", histogram;
  double seconds = 10, warm_up = 1;
  bool json = false, quiet = false;
  constexpr double max_seconds = 86'400;
  CLI::App app{"Measures the throughput and latency of servers that speak the Redis protocol.", "synod-bench"};
  app.add_option("--target", targets,
                 "HOST:PORT of a server; repeat it to spread the connections evenly (default: synod-dev at 127.0.0.1:7101)");
  app.add_option("--clients", settings.clients, "Number of connections")
    ->check(CLI::Range(1u, options::max_clients))
    ->capture_default_str();
  app.add_option("--pipeline", settings.pipeline, "Maximum number of commands in flight on each connection")
    ->check(CLI::Range(1u, options::max_pipeline))
    ->capture_default_str();
  app
    .add_option("--rate", settings.rate,
                "Total commands per second; latency counts from the time when a command was due (default: unlimited)")
    ->check(CLI::Range(0.001, 1e8));
  auto* by_time = app.add_option("--seconds", seconds, "Duration of the measurement")
                    ->type_name("DURATION")
                    ->check(CLI::Range(0.1, max_seconds))
                    ->capture_default_str();
  app.add_option("--requests", settings.requests, "Number of commands to measure, instead of --seconds")
    ->check(CLI::Range(uint64_t{1}, uint64_t{1} << 40))
    ->excludes(by_time);
  app.add_option("--warm-up", warm_up, "Seconds of load before anything is measured")
    ->type_name("DURATION")
    ->check(CLI::Range(0.0, max_seconds))
    ->capture_default_str();
  app.add_option("--reads", settings.reads_percent, "Percent of the commands that are GET, the others are SET")
    ->check(CLI::Range(0, 100))
    ->capture_default_str();
  app.add_option("--keys", settings.keys, "Number of different keys")
    ->check(CLI::Range(uint64_t{1}, options::max_keys))
    ->capture_default_str();
  app.add_option("--distribution", distribution, "Key distribution: uniform, zipfian or zipfian:THETA with 0 < THETA < 1")
    ->capture_default_str();
  app.add_option("--value-bytes", value_bytes, "Size of each value, or a range MIN-MAX")->capture_default_str();
  app.add_flag("--wait", settings.waits,
               "For Redis with replicas: sends WAIT 1 0 with each write or pipeline, and counts its time");
  app.add_flag("--fill", settings.fill, "Writes each key once before anything is measured");
  app.add_option("--seed", settings.seed, "Random seed; the same seed gives the same commands")->capture_default_str();
  app.add_option("--histogram", histogram, "Writes PATH.writes.hgrm and PATH.reads.hgrm, for HdrHistogram's plotters")
    ->type_name("PATH");
  credential_files credentials;
  add_credential_options(app, settings, credentials);
  app.add_flag("--json", json, "Prints the results as JSON");
  app.add_flag("--quiet", quiet, "Shows no progress");
  app.set_version_flag("--version", synod::release_version);
  if (auto problem = synod::parse_command_line(app, argc, argv))
    return synod::report_error(problem);
  if (auto problem = load_credentials(credentials, settings))
    return synod::report_error(problem);
  if (targets.empty())
    targets.push_back("127.0.0.1:7101");
  for (auto& target : targets)
    if (!parse_target(target, settings.targets.emplace_back()))
      return synod::bad_arguments("--target=" + target + " is not HOST:PORT");
  if (!parse_value_bytes(value_bytes, settings))
    return synod::bad_arguments(
      fmt::format("--value-bytes={} is invalid: expected a number or MIN-MAX, at most {}", value_bytes, options::max_value));
  if (!parse_distribution(distribution, settings))
    return synod::bad_arguments("--distribution=" + distribution
                                + " is invalid: expected uniform, zipfian or zipfian:THETA with 0 < THETA < 1");
  settings.duration = std::chrono::duration<double>{seconds};
  settings.warm_up = std::chrono::duration<double>{warm_up};
  if (!std::isfinite(seconds) || !std::isfinite(warm_up) || !std::isfinite(settings.rate))
    return synod::bad_arguments("--seconds, --warm-up and --rate must be finite numbers");
  if (uint64_t{settings.clients} * settings.pipeline * settings.max_value_bytes > options::max_bytes)
    return synod::bad_arguments(
      fmt::format("at most {} bytes may be in flight; lower --clients, --pipeline or --value-bytes", options::max_bytes));
  auto directory = std::filesystem::path{histogram}.parent_path();
  if (std::error_code ignored; !directory.empty() && !std::filesystem::is_directory(directory, ignored))
    return synod::bad_arguments("--histogram=" + histogram + ": " + directory.string() + " is not a directory");
  raise_descriptor_limit();
  std::signal(SIGPIPE, SIG_IGN); // A write to a lost connection then returns an error.

  return run(settings, {histogram, json, quiet});
}
