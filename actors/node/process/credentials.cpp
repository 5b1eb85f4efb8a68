#include "synod/actors/node/process/credentials.hpp"

#include "synod/actors/node/process/config_files.hpp"
#include "synod/actors/role/internal/error_text.hpp"

#include <spdlog/spdlog.h>

#include <condition_variable>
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

} // namespace

credentials::credentials(std::shared_ptr<const cluster> config, std::shared_ptr<spdlog::logger> log)
  : config_{std::move(config)}, log_{std::move(log)}, keys_{std::make_shared<cluster_keys>(*config_)} {}

caf::error credentials::load(bool has_gateway) {
  if (!config_->secret_file.empty())
    sources_.push_back({"secret-file", {config_->secret_file}, &credentials::load_secrets});
  if (has_gateway && !config_->users_file.empty())
    sources_.push_back({"users-file", {config_->users_file}, &credentials::load_users});
  if (auto& tls = config_->resp_tls; has_gateway && tls)
    sources_.push_back({"resp-tls", {tls->certificate, tls->key, tls->client_authorities}, &credentials::load_client_tls});
  for (auto& source : sources_) {
    source.loaded = source.polled = fingerprint_of_files(source.files);
    if (auto problem = (this->*source.load)())
      return caf::make_error(caf::sec::invalid_argument, source.option + (": " + text_of(problem)));
  }
  return {};
}

void credentials::start_polling() {
  if (sources_.empty())
    return;
  poller_ = std::jthread{[this](const std::stop_token& stop) {
    std::mutex unshared;
    std::unique_lock lock{unshared};
    while (!std::condition_variable_any{}.wait_for(lock, stop, poll_interval, [&] { return stop.stop_requested(); }))
      poll();
  }};
}

void credentials::poll() {
  for (auto& source : sources_) {
    auto before = std::exchange(source.polled, fingerprint_of_files(source.files));
    if (source.polled != before || source.polled == source.loaded)
      continue;
    source.loaded = source.polled;
    if (auto problem = (this->*source.load)())
      log_->error("{} was not reloaded, and its previous content stays in use: {}", source.option, text_of(problem));
    else
      log_->info("{} was reloaded: file={}", source.option, source.files.front().string());
  }
}

caf::error credentials::load_secrets() {
  auto secrets = read_secrets(config_->secret_file);
  if (!secrets)
    return secrets.error();
  keys_->replace(*secrets);
  return {};
}

caf::error credentials::load_users() {
  auto text = read_config_file(config_->users_file, others_may::read);
  if (!text)
    return text.error();
  auto table = user_table::parse(*text, config_->users_file.string());
  if (!table)
    return table.error();
  if (table->size() == 0)
    log_->warn("users-file has no users, so no client can log in: file={}", config_->users_file.string());
  std::lock_guard guard{mutex_};
  users_ = std::make_shared<const user_table>(std::move(*table));
  return {};
}

caf::error credentials::load_client_tls() {
  auto& files = *config_->resp_tls;
  for (auto* path : {&files.certificate, &files.key, &files.client_authorities}) // OpenSSL would block on a named pipe.
    if (auto content = read_config_file(*path, path == &files.key ? others_may::nothing : others_may::read);
        !content && !path->empty())
      return content.error();
  auto context = load_certificates(tls_side::accepts, files.certificate, files.key, files.client_authorities);
  if (!context)
    return context.error();
  if (has_expired(*context)) {
    if (client_tls())
      return caf::make_error(caf::sec::invalid_argument, files.certificate.string() + ": the certificate has expired");
    // The node still starts, because the majority may need its acceptor.
    log_->error("resp-tls: the certificate has expired, and clients will refuse it; replace file={}", files.certificate.string());
  }
  std::lock_guard guard{mutex_};
  client_tls_ = std::move(*context);
  return {};
}

std::shared_ptr<const user_table> credentials::users() const {
  std::lock_guard guard{mutex_};
  return users_;
}

tls_context credentials::client_tls() const {
  std::lock_guard guard{mutex_};
  return client_tls_;
}

} // namespace synod
