#include "synod/apps/simulation/view/requested_run.hpp"

#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/apps/simulation/runs/shrink.hpp"
#include "synod/apps/web_ui/steps/reply_text.hpp"

#include <charconv>

namespace synod::simulation {

namespace {

constexpr unsigned max_sandbox_nodes = 7;
constexpr std::chrono::seconds max_requested_time{600}; // A run cannot be interrupted.
constexpr std::string_view intervention_names[] = {"send", "kill",   "power", "start", "freeze", "resume",
                                                   "cut",  "repair", "slow",  "fast",  "drop",   "wait"};

std::optional<uint64_t> whole_number(std::string_view text) {
  uint64_t number = 0;
  auto [end, failure] = std::from_chars(text.data(), text.data() + text.size(), number);
  return end == text.data() + text.size() && failure == std::errc{} ? std::optional{number} : std::nullopt;
}

/// Reads "EVENT:ACTION:NODE:ARGUMENT".
caf::expected<intervention> parse_intervention(std::string_view text, const scenario_cluster& shape) {
  using kind = intervention::kind;
  auto malformed = invalid_input(fmt::format("the action '{}' is wrong: expected EVENT:ACTION:NODE:ARGUMENT", text));
  auto next_part = [&] {
    auto part = text.substr(0, text.find(':'));
    text.remove_prefix(std::min(text.size(), part.size() + 1));
    return part;
  };
  auto host_of = [&](std::string_view name) -> std::optional<uint32_t> {
    auto index = name.size() == 1 ? static_cast<uint32_t>(name[0] - 'a') : UINT32_MAX;
    return index < shape.members() + scenario_cluster::idle_hosts ? std::optional{index} : std::nullopt;
  };
  auto event = next_part();
  auto* name = std::find(std::begin(intervention_names), std::end(intervention_names), next_part());
  if (!event.contains('.') || name == std::end(intervention_names))
    return malformed;
  auto what = static_cast<kind>(name - intervention_names);
  auto node = host_of(next_part());
  auto other = what == kind::cut || what == kind::repair ? host_of(text) : 0;
  if (!other || (!node && what != kind::drop && what != kind::wait))
    return malformed;
  if (auto problem = what == kind::send ? check_typed_command(text) : std::nullopt)
    return invalid_input(*problem);
  return intervention{std::string{event}, what, node.value_or(0), *other, std::string{text}};
}

caf::expected<requested_run> parse_random_run(const std::map<std::string, std::string>& parameters, run_options options) {
  auto max_seconds = static_cast<uint64_t>(std::max(options.virtual_time, max_requested_time).count());
  std::optional<std::string> problem = set_faults(options, parameters.contains("faults") ? parameters.at("faults") : "all");
  auto number = [&](const std::string& name, uint64_t lowest, uint64_t highest) -> std::optional<uint64_t> {
    auto found = parameters.contains(name) ? whole_number(parameters.at(name)) : std::nullopt;
    if (parameters.contains(name) && (found < lowest || found > highest))
      problem = fmt::format("{}: expected a number from {} to {}", name, lowest, highest);
    return found;
  };
  options.story = nullptr;
  options.seed = number("seed", 0, UINT64_MAX).value_or(options.seed);
  options.nodes = number("nodes", 1, max_sandbox_nodes);
  options.clients = number("clients", 1, run_options::max_clients);
  options.virtual_time =
    std::chrono::seconds{number("virtual-seconds", 1, max_seconds).value_or(run_options{}.virtual_time.count())};
  options.always_has_data_types = parameters.contains("data-types");
  if (problem)
    return invalid_input(*problem);
  return requested_run{options};
}

template <class Row>
const Row* row_named(std::span<const Row> rows, const std::string& name) {
  auto found = std::find_if(rows.begin(), rows.end(), [&](auto& row) { return row.name == name; });
  return found == rows.end() ? nullptr : &*found;
}

} // namespace

const scenario& sandbox(unsigned nodes) {
  static const auto all = [] {
    std::vector<scenario> made;
    for (unsigned count = 1; count <= max_sandbox_nodes; ++count)
      made.push_back({sandbox_name, "", [](scripted_cluster&) {}, {.full_nodes = count}});
    return made;
  }();
  return all.at(nodes - 1);
}

std::string parameters_json(const run_options& options) {
  auto text = fmt::format(R"({{"seed":"{}")", options.seed);
  auto add = [&](const char* name, const auto& value) { text += fmt::format(R"(,"{}":"{}")", name, value); };
  if (options.story)
    add("scenario", options.story->name);
  if (options.story && options.story->name == std::string_view{sandbox_name})
    add("nodes", options.story->cluster.full_nodes);
  if (options.story)
    return text + '}';
  if (options.nodes)
    add("nodes", *options.nodes);
  if (options.clients)
    add("clients", *options.clients);
  if (faults_text(options) != "all")
    add("faults", faults_text(options));
  if (options.virtual_time != run_options{}.virtual_time)
    add("virtual-seconds", options.virtual_time.count());
  if (options.always_has_data_types)
    add("data-types", "on");
  return text + '}';
}

caf::expected<requested_run> parse_run(const std::map<std::string, std::string>& parameters, const run_options& given,
                                       std::span<const scenario> stories) {
  auto text = [&](const std::string& name, const char* otherwise) {
    return parameters.contains(name) ? parameters.at(name) : otherwise;
  };
  if (!parameters.contains("scenario"))
    return parse_random_run(parameters, given);
  auto seed = whole_number(text("seed", "1")), nodes = whole_number(text("nodes", "3"));
  if (!seed || !nodes || *nodes < 1 || *nodes > max_sandbox_nodes)
    return invalid_input(fmt::format("expected a number as the seed, and 1 to {} nodes", max_sandbox_nodes));
  requested_run wanted{{}, row_named(mutant_roles(), text("mutant", ""))};
  wanted.options.seed = *seed;
  auto name = text("scenario", "");
  wanted.options.story = name == sandbox_name ? &sandbox(static_cast<unsigned>(*nodes)) : row_named(stories, name);
  if (!wanted.options.story || given.user_workload)
    return invalid_input("there is no scenario '" + name + "'");
  if (!wanted.mutant && parameters.contains("mutant"))
    return invalid_input("there is no mutant '" + text("mutant", "") + "'");
  auto& all = wanted.options.interventions;
  for (std::string key; parameters.contains(key = fmt::format("do{}", all.size() + 1));) {
    auto next = parse_intervention(parameters.at(key), wanted.options.story->cluster);
    if (!next)
      return next.error();
    if (all.size() == requested_run::max_interventions)
      return invalid_input(fmt::format("a run has at most {} actions", all.size()));
    all.push_back(std::move(*next));
  }
  return wanted;
}

std::string record_run(const requested_run& wanted, registry known) {
  if (wanted.mutant)
    known.add(wanted.mutant->role());
  steps::recorder recorder{{.names_events = wanted.options.story != nullptr}};
  run(wanted.options, known, {.recorder = &recorder});
  return recorder.to_json(wanted.options.story ? wanted.options.story->name : command_line(wanted.options));
}

} // namespace synod::simulation
