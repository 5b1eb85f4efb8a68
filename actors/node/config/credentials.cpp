#include "synod/actors/node/config/credentials.hpp"

#include "synod/actors/node/config/config_files.hpp"
#include "synod/actors/role/definition.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/machine/state_machine.hpp"
#include "synod/actors/role/registry.hpp"
#include "synod/actors/transport/link_handshake.hpp"

#include <spdlog/fmt/chrono.h>
#include <spdlog/spdlog.h>

#include <algorithm>
#include <utility>

namespace synod {

namespace {

/// Includes the permissions, so that a file which was refused for them is loaded after `chmod`.
std::string fingerprint_of_files(const std::vector<std::filesystem::path>& files) {
  std::string all;
  for (auto& file : files) {
    auto content = read_config_file(file);
    std::error_code missing;
    all += content ? to_hex(sha256(*content)) : text_of(content.error());
    all += std::to_string(static_cast<unsigned>(std::filesystem::status(file, missing).permissions()));
  }
  return all;
}

/// Returns whether OpenSSL would silently skip a certificate or a revocation list in this PEM file.
bool has_skipped_content(const std::string& text) {
  for (auto at = text.find("-----BEGIN"); at != text.npos; at = text.find("-----BEGIN", at + 1))
    if (at > 0 && text[at - 1] != '\n' && text[text.rfind('\n', at) + 1] != '#')
      return true;
  return std::any_of(text.begin(), text.end(), [](unsigned char byte) { return byte < '\t'; });
}

std::string short_id(const std::string& hash) {
  return hash.substr(0, 8);
}

std::chrono::sys_seconds present_second() {
  return std::chrono::floor<std::chrono::seconds>(std::chrono::system_clock::now());
}

std::string utc_text(std::chrono::sys_seconds time) {
  return fmt::format("{:%Y-%m-%d %H:%M:%S} UTC", fmt::gmtime(static_cast<std::time_t>(time.time_since_epoch().count())));
}

/// Returns why `subject` is not valid from now until `notice` has passed, or `nullopt`.
std::optional<std::string> check_dates(const std::string& subject, const validity& period, std::chrono::days notice) {
  auto now = present_second();
  if (period.until < now)
    return subject + " has expired at " + utc_text(period.until);
  if (period.from > now)
    return subject + " is not valid before " + utc_text(period.from);
  if (period.until < now + notice)
    return subject + " expires at " + utc_text(period.until);
  return std::nullopt;
}

std::optional<std::string> check_dates(const tls_files& files, const validity& chain, std::optional<validity> authorities,
                                       std::chrono::days notice) {
  auto problem = check_dates(files.certificate.string() + ": the certificate or an intermediate certificate", chain, notice);
  if (problem || !authorities)
    return problem;
  return check_dates(files.authorities.string() + ": the last authority", *authorities, notice);
}

/// Returns the context, and an id of the authorities, which is empty without them.
caf::expected<std::pair<tls_context, std::string>> load_tls_files(const tls_files& files) {
  std::string id;
  for (auto* path : {&files.certificate, &files.key, &files.authorities}) { // OpenSSL would block on a named pipe.
    if (path->empty())
      continue;
    auto content = read_config_file(*path, path == &files.key ? others_may::nothing : others_may::read);
    if (!content)
      return content.error();
    if (path == &files.authorities && has_skipped_content(*content))
      return invalid_input(path->string()
                           + ": expected only PEM blocks that start at the beginning of a line, found DER or an indented block");
    if (path == &files.authorities)
      id = short_id(to_hex(sha256(*content)));
  }
  auto context = load_certificates(tls_side::accepts, files);
  if (!context)
    return context.error();
  return std::pair{std::move(*context), id};
}

/// Returns why a link between two holders of this certificate fails, for example because of its key's type or its size.
std::optional<std::string> try_handshake(const tls_context& context, const cluster& config, const std::string& node) {
  auto keys = std::make_shared<cluster_keys>(config);
  keys->replace({});
  keys->replace_certificates(context);
  link_handshake connecting{tls_side::connects, {keys, node, "one", node}}, accepting{tls_side::accepts, {keys, node, "other"}};
  for (int flight = 0; flight < 2; ++flight) {
    accepting.receive(connecting.take_output());
    connecting.receive(accepting.take_output());
  }
  if (connecting.is_complete() && accepting.is_complete())
    return std::nullopt;
  return "a trial link fails: it needs a key that suits TLS 1.3, a chain below 12 KiB, and authorities that permit both usages";
}

} // namespace

caf::error use_own_certificate(cluster& config, const std::filesystem::path& certificate, const std::filesystem::path& key,
                               const std::string& option) {
  if (certificate.empty() && key.empty())
    return {};
  if (!config.node_tls || certificate.empty() || key.empty())
    return invalid_input(option + ": expected also a key, and a cluster with [node-tls], which names the authorities");
  config.node_tls->certificate = certificate;
  config.node_tls->key = key;
  return {};
}

caf::expected<std::shared_ptr<const cluster_keys>> load_client_keys(const cluster& config) {
  auto keys = std::make_shared<cluster_keys>(config);
  if (config.node_tls) {
    auto loaded = load_tls_files(*config.node_tls);
    if (!loaded)
      return with_context("node-tls", loaded.error());
    link_handshake::prepare(loaded->first);
    keys->replace_certificates(loaded->first);
  }
  return std::shared_ptr<const cluster_keys>{keys};
}

std::set<std::string> deniable_commands(const cluster& config, const registry& known) {
  auto* machine = known.machine(config.state_machine);
  if (!machine || config.users_file.empty())
    return {};
  std::set<std::string> names;
  for (auto& [name, role] : known.roles())
    if (role.deniable_commands && !config.nodes_with(name).empty())
      names.insert_range(role.deniable_commands(*machine->make(config.machine_options, 0)));
  return names;
}

caf::expected<user_table> read_users(const std::filesystem::path& file, const std::set<std::string>& commands) {
  auto text = read_config_file(file, others_may::read);
  if (!text)
    return text.error();
  return user_table::parse(*text, file.string(), commands);
}

credentials::credentials(std::shared_ptr<const cluster> config, std::shared_ptr<spdlog::logger> log,
                         std::set<std::string> commands, std::vector<std::string> nodes)
  : config_{std::move(config)},
    log_{std::move(log)},
    keys_{std::make_shared<cluster_keys>(*config_)},
    commands_{std::move(commands)},
    nodes_{std::move(nodes)} {}

caf::error credentials::load(bool needs_users, bool needs_certificate) {
  sources_.push_back({"secret-file", {config_->secret_file}, &credentials::load_secrets});
  if (config_->secret_file.empty() && !config_->secrets.empty()) // A program has given them.
    sources_.back().id = secret_ids();
  if (needs_users)
    sources_.push_back({"users-file", {config_->users_file}, &credentials::load_users});
  if (auto tls = config_->resp_tls.value_or(tls_files{}); needs_certificate)
    sources_.push_back({"resp-tls", {tls.certificate, tls.key, tls.authorities}, &credentials::load_client_tls});
  if (auto& tls = config_->node_tls)
    sources_.push_back({"node-tls", {tls->certificate, tls->key, tls->authorities}, &credentials::load_node_tls});
  for (auto& source : sources_) {
    std::erase(source.files, std::filesystem::path{});
    if (source.files.empty())
      continue;
    source.polled = fingerprint_of_files(source.files);
    source.loaded = source.polled;
    auto id = (this->*source.load)();
    if (!id)
      return with_context(source.option, id.error());
    source.id = std::move(*id);
  }
  check_expiry(for_clients_);
  check_expiry(for_nodes_);
  return {};
}

void credentials::start_polling() {
  if (std::all_of(sources_.begin(), sources_.end(), [](auto& source) { return source.files.empty(); }))
    return;
  poller_ = std::jthread{[this](const std::stop_token& stop) {
    for (std::unique_lock lock{mutex_};; lock.lock()) {
      requested_.wait_for(lock, stop, poll_interval, [this] { return is_requested_; });
      if (stop.stop_requested())
        return;
      auto is_forced = std::exchange(is_requested_, false);
      lock.unlock();
      poll(is_forced);
    }
  }};
}

void credentials::request_reload() {
  std::lock_guard guard{mutex_};
  is_requested_ = true;
  requested_.notify_one();
}

/// Repeats a failed attempt even if the files are unchanged, because a certificate may have become valid.
void credentials::poll(bool is_forced) {
  for (auto& source : sources_) {
    auto before = std::exchange(source.polled, fingerprint_of_files(source.files));
    auto is_due = source.polled == before && (source.polled != source.loaded || !source.failure.empty());
    if (!source.files.empty() && (is_forced || is_due))
      reload(source, is_forced);
  }
  check_expiry(for_clients_);
  check_expiry(for_nodes_);
}

void credentials::reload(source& from, bool is_forced) {
  auto id = (this->*from.load)();
  auto failure = id ? std::string{} : text_of(id.error());
  auto is_new = std::exchange(from.loaded, from.polled) != from.polled || failure != from.failure || is_forced;
  {
    std::lock_guard guard{mutex_};
    from.failure = failure;
    if (id)
      from.id = *id;
  }
  if (id)
    log_->info("{} was reloaded: file={} id={}", from.option, from.files.front().string(), *id);
  else if (is_new)
    log_->error("{} was not reloaded, and its previous content stays in use: {}", from.option, failure);
}

caf::expected<std::string> credentials::load_secrets() {
  auto secrets = read_secrets(config_->secret_file);
  if (!secrets)
    return secrets.error();
  keys_->replace(*secrets);
  return secret_ids();
}

void credentials::replace_secrets(const std::vector<std::string>& secrets) {
  std::lock_guard guard{mutex_};
  keys_->replace(secrets);
  sources_.front().id = secret_ids();
  log_->info("the secrets were replaced: id={}", sources_.front().id);
}

std::string credentials::secret_ids() const {
  std::string ids;
  for (auto& id : keys_->ids())
    ids += (ids.empty() ? "" : ",") + short_id(id);
  return ids;
}

caf::expected<std::string> credentials::load_users() {
  auto table = read_users(config_->users_file, commands_);
  if (!table)
    return table.error();
  if (table->size() == 0)
    log_->warn("users-file has no users, so no client can log in: file={}", config_->users_file.string());
  auto id = short_id(table->fingerprint());
  std::lock_guard guard{mutex_};
  users_ = std::make_shared<const user_table>(std::move(*table));
  return id;
}

/// The id omits the certificate, because each host may have its own.
caf::expected<std::string> credentials::load_client_tls() {
  auto& files = *config_->resp_tls;
  auto loaded = load_tls_files(files);
  if (!loaded)
    return loaded.error();
  auto& [context, id] = *loaded;
  if (auto problem = for_clients_.context ? check_server_certificate(context) : std::nullopt)
    return invalid_input(files.certificate.string() + ": " + *problem);
  auto for_http = config_->http_tls
                    ? load_certificates(tls_side::accepts, {files.certificate, files.key, {}, files.requires_tls_1_3})
                    : tls_context{};
  if (auto problem = for_http ? adopt(for_clients_, context) : for_http.error())
    return problem;
  std::lock_guard guard{mutex_};
  http_tls_ = std::move(*for_http);
  return (files.requires_tls_1_3 ? "TLS1.3" : "TLS1.2+") + (id.empty() ? id : "," + id);
}

/// An unusable certificate never replaces a usable one. A node does start with it, because the secret may still connect it.
caf::expected<std::string> credentials::load_node_tls() {
  auto& files = *config_->node_tls;
  auto loaded = load_tls_files(files);
  if (!loaded)
    return loaded.error();
  auto& [context, id] = *loaded;
  link_handshake::prepare(context);
  auto has_valid_dates = !check_dates(files, validity_of_chain(context), validity_of_authorities(context), {});
  std::optional<std::string> flaw;
  for (auto& node : nodes_.empty() ? std::vector<std::string>(1) : nodes_) {
    if (!flaw)
      flaw = check_own_certificate(context, node);
    if (!flaw && has_valid_dates && !node.empty())
      flaw = try_handshake(context, *config_, node);
  }
  auto unusable = flaw ? files.certificate.string() + ": " + *flaw : "";
  // A list that revokes the present certificate may also revoke others.
  if (flaw && for_nodes_.context && unusable_.empty()
      && !(flaw == own_is_revoked && have_same_certificate(context, for_nodes_.context)))
    return invalid_input(unusable);
  if (auto problem = adopt(for_nodes_, context))
    return problem;
  keys_->replace_certificates(context);
  if (!unusable.empty())
    log_->error("node-tls: {}; replace the file, because other nodes refuse it", unusable);
  std::lock_guard guard{mutex_};
  unusable_ = unusable;
  return id;
}

/// Invalid dates never replace valid ones. Otherwise they are accepted: the majority may need this node, or a revocation may be
/// due.
caf::error credentials::adopt(certificate_set& into, tls_context context) {
  auto chain = validity_of_chain(context);
  auto authorities = validity_of_authorities(context);
  if (auto problem = check_dates(*into.files, chain, authorities, {});
      problem && into.context && !check_dates(*into.files, into.chain, into.authorities, {}))
    return invalid_input(*problem);
  std::lock_guard guard{mutex_};
  into.context = std::move(context);
  into.chain = chain;
  into.authorities = authorities;
  return {};
}

void credentials::check_expiry(certificate_set& checked) {
  if (!checked.context)
    return;
  auto invalid = check_dates(*checked.files, checked.chain, checked.authorities, {});
  auto problem = invalid ? invalid : check_dates(*checked.files, checked.chain, checked.authorities, expiry_notice);
  if (problem && *problem != checked.expiry)
    log_->log(invalid ? spdlog::level::err : spdlog::level::warn, "{}: {}; replace the file{}", checked.table, *problem,
              !invalid                    ? " before that"
              : &checked == &for_clients_ ? ", because clients cannot connect"
                                          : ", because other nodes refuse it");
  std::lock_guard guard{mutex_};
  checked.expiry = problem.value_or("");
}

void credentials::describe(schema::NodeStatus::Builder status, status_entries& entries) const {
  std::lock_guard guard{mutex_};
  auto first_expiry = std::chrono::sys_seconds::max();
  for (auto* set : {&for_clients_, &for_nodes_}) {
    first_expiry = std::min({first_expiry, set->chain.until, set->authorities.value_or(set->chain).until});
    entries.problem("certificate-expires", !set->expiry.empty(), "this node uses " + set->expiry + "; replace the file");
  }
  if (for_clients_.context || for_nodes_.context)
    entries.gauge("certificate expiry timestamp ms", first_expiry.time_since_epoch(),
                  "When the first certificate for clients or nodes, or its last authority, expires, since 1970");
  entries.problem("certificate-unusable", !unusable_.empty(),
                  "other nodes refuse the certificate " + unusable_ + "; replace the file");
  for (auto& loaded : sources_)
    entries.problem("reload-failed", !loaded.failure.empty(),
                    fmt::format("this node cannot reload {}, so it uses the previous content and may fail at its next start: {}",
                                loaded.option, loaded.failure));
  auto list = status.initCredentials(static_cast<unsigned>(sources_.size()));
  for (unsigned i = 0; i < list.size(); ++i) {
    list[i].setOption(sources_[i].option);
    list[i].setId(sources_[i].id);
    list[i].setReloadFailure(sources_[i].failure);
    for (auto* set : {&for_clients_, &for_nodes_})
      if (set->context && std::string_view{set->table} == sources_[i].option) {
        list[i].setExpiry(set->expiry);
        list[i].setValidUntil(set->chain.until.time_since_epoch().count());
      }
  }
}

std::shared_ptr<const user_table> credentials::users() const {
  std::lock_guard guard{mutex_};
  return users_;
}

tls_context credentials::http_tls() const {
  std::lock_guard guard{mutex_};
  return http_tls_;
}

tls_context credentials::client_tls() const {
  std::lock_guard guard{mutex_};
  return for_clients_.context;
}

} // namespace synod
