#include "synod/actors/transport/link_handshake.hpp"

#include "synod/actors/transport/certificate_watch.hpp"

#include <openssl/evp.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <sstream>
#include <stdexcept>
#include <utility>

namespace synod {

namespace {

constexpr const char* cipher_suite = "TLS_AES_128_GCM_SHA256";
constexpr unsigned char cipher_suite_number[] = {0x13, 0x01};
constexpr const char* not_synod = "it is not a process of Synod";
constexpr std::string_view no_key = "none", has_certificate = "certificate"; // in the PSK identity

/// Both sides describe a refusal with the same sentence, which the alert selects.
const char* meaning_of_alert(int alert) {
  switch (alert) {
    case SSL_AD_HANDSHAKE_FAILURE:
      return not_synod;
    case SSL_AD_PROTOCOL_VERSION:
      return "it does not use TLS 1.3; if it is a node of release 1.1, delete MaxProtocol in the openssl.cnf of its host";
    case SSL_AD_UNRECOGNIZED_NAME:
      return "it belongs to a cluster with another name, or to another group; compare the nodes' settings";
    case SSL_AD_UNKNOWN_PSK_IDENTITY:
      return "it uses another secret; compare the secret-file on both hosts";
    case SSL_AD_ACCESS_DENIED:
      return "the connection leads back to this process; check the addresses in the node's settings, unless this node replaces "
             "the other one";
    case SSL_AD_NO_APPLICATION_PROTOCOL:
      return "it has no protocol version in common with this program; upgrade the older one, one release at a time. "
             "From release 0.10.0, take a backup with its synod-ctl, and restore that with the new one";
    case SSL_AD_CERTIFICATE_REQUIRED:
    case SSL_AD_INSUFFICIENT_SECURITY: // OpenSSL cannot send the other one in answer to a hello.
      return "only one side has [node-tls], and there is no common secret";
    default:
      return "it did not prove that it knows the cluster's secret";
  }
}

/// Describes a certificate for which OpenSSL has sent this alert, or returns null for another alert.
const char* flaw_of_certificate(int alert) {
  switch (alert) {
    case SSL_AD_UNKNOWN_CA:
      return "has an unknown authority";
    case SSL_AD_CERTIFICATE_EXPIRED:
      return "has expired, or is not valid yet";
    case SSL_AD_CERTIFICATE_REVOKED:
      return "is revoked";
    case SSL_AD_UNSUPPORTED_CERTIFICATE:
      return "lacks a key usage: a node needs serverAuth and clientAuth, and a client needs clientAuth";
    case SSL_AD_BAD_CERTIFICATE:
      return "has another name than its node, or is malformed";
    default:
      return nullptr;
  }
}

/// Returns the alert for an error of the verification, and an error for which OpenSSL sends that alert.
std::pair<int, int> alert_of(int error) {
  switch (error) {
    case X509_V_ERR_CERT_NOT_YET_VALID:
    case X509_V_ERR_CERT_HAS_EXPIRED:
      return {SSL_AD_CERTIFICATE_EXPIRED, X509_V_ERR_CERT_HAS_EXPIRED};
    case X509_V_ERR_CERT_REVOKED:
      return {SSL_AD_CERTIFICATE_REVOKED, error};
    case X509_V_ERR_INVALID_PURPOSE:
      return {SSL_AD_UNSUPPORTED_CERTIFICATE, error};
    case X509_V_ERR_HOSTNAME_MISMATCH:
    case X509_V_ERR_EE_KEY_TOO_SMALL:
      return {SSL_AD_BAD_CERTIFICATE, error};
    default: // No valid chain leads to an authority.
      return {SSL_AD_UNKNOWN_CA, X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY};
  }
}

std::string alpn_name(uint32_t version) {
  return "synod/" + std::to_string(version);
}

/// Returns the first `count` lines. Missing lines are empty.
std::vector<std::string> first_lines(std::string_view text, size_t count) {
  std::istringstream in{std::string{text}};
  std::vector<std::string> lines(count);
  for (auto& line : lines)
    std::getline(in, line);
  return lines;
}

/// Returns the first PSK identity of a ClientHello, or an empty string if it has none.
std::string_view psk_identity(SSL* tls) {
  const unsigned char* at = nullptr;
  size_t size = 0;
  if (::SSL_client_hello_get0_ext(tls, TLSEXT_TYPE_psk, &at, &size) != 1 || size < 4)
    return {};
  auto length = static_cast<size_t>(at[2] << 8 | at[3]); // The first two bytes are the length of the whole list.
  return length > size - 4 ? std::string_view{} : std::string_view{reinterpret_cast<const char*>(at + 4), length};
}

} // namespace

struct link_handshake::callbacks {
  static link_handshake& of(SSL* tls) { return *static_cast<link_handshake*>(SSL_get_app_data(tls)); }

  static const tls_context& context() {
    static const auto* const made = new tls_context{make_context()}; // Never destroyed: threads may still connect at exit.
    return *made;
  }

  static tls_context make_context() {
    auto context = make_tls_context();
    install(context.get());
    return context;
  }

  static void install(SSL_CTX* settings) {
    if (SSL_CTX_set_min_proto_version(settings, TLS1_3_VERSION) != 1 || ::SSL_CTX_set_ciphersuites(settings, cipher_suite) != 1)
      throw std::runtime_error{"libssl does not support TLS 1.3"};
    ::SSL_CTX_clear_options(settings, SSL_OP_ALLOW_NO_DHE_KEX); // The host's openssl.cnf may set it.
    ::SSL_CTX_set_client_hello_cb(settings, &check_identity, nullptr);
    ::SSL_CTX_set_psk_use_session_callback(settings, &offer_key);
    ::SSL_CTX_set_psk_find_session_callback(settings, [](SSL* tls, const unsigned char*, size_t, SSL_SESSION** session) {
      *session = nullptr;
      return of(tls).key_ ? use_key(tls, session) : 1;
    });
    ::SSL_CTX_set_alpn_select_cb(settings, &choose_version, nullptr);
  }

  /// Checks the name here, because only a failed verification sends an alert with its cause.
  static int verify_certificate(X509_STORE_CTX* verification, void*) {
    auto& self = of(static_cast<SSL*>(::X509_STORE_CTX_get_ex_data(verification, ::SSL_get_ex_data_X509_STORE_CTX_idx())));
    auto connects = self.side_ == tls_side::connects;
    auto& node = connects ? self.options_.expected_node : self.other_node_;
    auto is_trusted = ::X509_verify_cert(verification) == 1;
    auto error = !is_trusted                 ? ::X509_STORE_CTX_get_error(verification)
                 : connects || !node.empty() ? check_node_identity(::X509_STORE_CTX_get0_cert(verification), node)
                                             : X509_V_OK;
    // OpenSSL has checked the authorities of the connecting side only for the usage of a client.
    auto* chain = ::X509_STORE_CTX_get0_chain(verification);
    for (int i = 1; error == X509_V_OK && !node.empty() && i < sk_X509_num(chain); ++i)
      if (::X509_check_purpose(sk_X509_value(chain, i), X509_PURPOSE_SSL_SERVER, 1) <= 0)
        error = X509_V_ERR_INVALID_PURPOSE;
    if (is_trusted && error == X509_V_OK)
      return 1;
    auto [alert, reported] = alert_of(error);
    self.refuse(std::string{"its certificate "} + flaw_of_certificate(alert) + " (" + ::X509_verify_cert_error_string(error)
                + ")");
    ::X509_STORE_CTX_set_error(verification, reported);
    return 0;
  }

  static int use_key(SSL* tls, SSL_SESSION** session) {
    auto key = of(tls).key_ ? of(tls).key_->bytes : secure_random_bytes(); // Without a key, only the identity matters.
    *session = ::SSL_SESSION_new();
    return *session && ::SSL_SESSION_set1_master_key(*session, key.data(), key.size())
           && ::SSL_SESSION_set_cipher(*session, ::SSL_CIPHER_find(tls, cipher_suite_number))
           && ::SSL_SESSION_set_protocol_version(*session, TLS1_3_VERSION);
  }

  static int offer_key(SSL* tls, const EVP_MD*, const unsigned char** identity, size_t* size, SSL_SESSION** session) {
    *identity = reinterpret_cast<const unsigned char*>(of(tls).identity_.data());
    *size = of(tls).identity_.size();
    return use_key(tls, session);
  }

  /// Runs before any cryptography, so that an unauthenticated peer costs little.
  static int check_identity(SSL* tls, int* alert, void*) {
    auto& self = of(tls);
    auto refuse = [&](int with) {
      self.refuse(meaning_of_alert(*alert = with));
      return SSL_CLIENT_HELLO_ERROR;
    };
    auto lines = first_lines(psk_identity(tls), 5);
    auto &key_id = lines[0], &process = lines[1], &node = lines[2], &cluster_name = lines[3];
    self.other_node_ = node;
    if (cluster_name.empty())
      return refuse(SSL_AD_HANDSHAKE_FAILURE);
    if (cluster_name != self.options_.keys->cluster_name())
      return refuse(SSL_AD_UNRECOGNIZED_NAME);
    self.key_ = self.options_.keys->find(key_id);
    if (!self.key_ && (!self.certificates_ || lines[4] != has_certificate))
      return refuse(key_id == no_key || !self.options_.keys->first() ? SSL_AD_INSUFFICIENT_SECURITY
                                                                     : SSL_AD_UNKNOWN_PSK_IDENTITY);
    if (process == self.options_.process)
      return refuse(SSL_AD_ACCESS_DENIED);
    return SSL_CLIENT_HELLO_SUCCESS;
  }

  /// OpenSSL has checked the lengths in `offered`.
  static int choose_version(SSL* tls, const unsigned char** chosen, unsigned char* size, const unsigned char* offered,
                            unsigned offered_size, void*) {
    auto own = of(tls).options_.versions;
    for (auto version = own.newest; version >= own.oldest; --version)
      for (unsigned at = 0; at < offered_size; at += 1 + offered[at]) {
        *chosen = offered + at + 1;
        *size = offered[at];
        if (std::string_view{reinterpret_cast<const char*>(*chosen), *size} == alpn_name(version))
          return SSL_TLSEXT_ERR_OK;
      }
    of(tls).refuse(meaning_of_alert(SSL_AD_NO_APPLICATION_PROTOCOL));
    return SSL_TLSEXT_ERR_ALERT_FATAL;
  }
};

void link_handshake::prepare(const tls_context& context) {
  callbacks::install(context.get());
  ::SSL_CTX_set_cert_verify_callback(context.get(), &callbacks::verify_certificate, nullptr);
}

link_handshake::link_handshake(tls_side side, options opts) : side_{side}, options_{std::move(opts)} {
  if (side_ == tls_side::accepts)
    return;
  start();
  key_ = options_.keys->first();
  identity_ = (key_ ? key_->id : std::string{no_key}) + '\n' + options_.process + '\n' + options_.node + '\n'
              + options_.keys->cluster_name();
  if (certificates_)
    identity_.append("\n").append(has_certificate);
  std::string offered;
  for (auto version = options_.versions.newest; version >= options_.versions.oldest; --version)
    offered.append(1, static_cast<char>(alpn_name(version).size())).append(alpn_name(version));
  ::SSL_set_alpn_protos(tls_->native(), reinterpret_cast<const unsigned char*>(offered.data()),
                        static_cast<unsigned>(offered.size()));
  advance();
}

void link_handshake::start() {
  tls_ = std::make_unique<tls_stream>(certificates_ ? certificates_ : callbacks::context(), side_);
  SSL_set_app_data(tls_->native(), this);
  constexpr unsigned char any_context = 1; // Without one, a server that verifies certificates refuses a pre-shared key.
  if (side_ == tls_side::accepts && certificates_)
    ::SSL_set_session_id_context(tls_->native(), &any_context, 1);
}

void link_handshake::receive(std::string_view bytes) {
  if (refusal_ || bytes.empty())
    return;
  if (!tls_ && bytes.front() != SSL3_RT_HANDSHAKE)
    return refuse(not_synod);
  if ((received_bytes_ += bytes.size()) > max_bytes)
    return refuse("its handshake is too long");
  if (!tls_)
    start();
  tls_->receive(bytes);
  if (!complete_)
    advance();
}

void link_handshake::advance() {
  if (!tls_->shake_hands()) {
    if (tls_->failure())
      refuse_after_failure();
    return;
  }
  // A server may ignore the pre-shared key and complete the handshake with any certificate.
  if (uses_key() ? !key_ : !certificates_ || !expiry_of_peer(*tls_))
    return refuse(meaning_of_alert(0));
  const unsigned char* version = nullptr;
  unsigned version_size = 0;
  ::SSL_get0_alpn_selected(tls_->native(), &version, &version_size);
  if (version_size == 0)
    return refuse(not_synod);
  if (side_ == tls_side::accepts)
    complete_ = tls_->write(options_.process + '\n' + options_.node + '\n');
  else
    read_introduction();
}

/// Reads single bytes, because what follows the second line belongs to the link.
void link_handshake::read_introduction() {
  for (char next = 0; std::count(introduction_.begin(), introduction_.end(), '\n') < 2; introduction_ += next) {
    auto size = tls_->read(&next, 1);
    if (!size)
      return refuse_after_failure();
    if (*size == 0)
      return;
  }
  auto lines = first_lines(introduction_, 2);
  other_node_ = lines[1];
  if (lines[0] == options_.process)
    return refuse(meaning_of_alert(SSL_AD_ACCESS_DENIED));
  if (!options_.expected_node.empty() && other_node_ != options_.expected_node)
    return refuse("it is node '" + other_node_ + "'");
  if (!uses_key()
      && (other_node_.empty() || check_node_identity(::SSL_get0_peer_certificate(tls_->native()), other_node_) != X509_V_OK))
    return refuse(std::string{"its certificate "} + flaw_of_certificate(SSL_AD_BAD_CERTIFICATE));
  complete_ = true;
}

void link_handshake::refuse(std::string why) {
  if (!refusal_)
    refusal_ = std::move(why);
  complete_ = false;
}

void link_handshake::refuse_after_failure() {
  auto alert = tls_->alert();
  if (auto* flaw = certificates_ ? flaw_of_certificate(alert) : nullptr)
    refuse(std::string{"it refuses this process, whose certificate "} + flaw);
  else if (alert == SSL_AD_UNKNOWN_PSK_IDENTITY && !options_.keys->first()) // Release 1.1 has no certificates.
    refuse(meaning_of_alert(SSL_AD_CERTIFICATE_REQUIRED));
  else if (alert == 0 && certificates_ && !key_)
    refuse("its handshake has failed: " + tls_->failure().value_or("it was closed"));
  else
    refuse(meaning_of_alert(alert));
}

bool link_handshake::uses_key() const {
  return ::SSL_session_reused(tls_->native()) == 1;
}

std::string link_handshake::take_output() {
  return tls_ ? tls_->take_output() : std::string{};
}

peer_connection link_handshake::finish(int socket) {
  if (!options_.keys->are_secret())
    return {.socket = socket, .early_bytes = tls_->take_input()};
  SSL_set_app_data(tls_->native(), nullptr);
  if (!uses_key()) {
    const certificate_watch watch{options_.keys, *tls_, !options_.node.empty() && !other_node_.empty()};
    return {.socket = socket, .tls = std::move(tls_), .why_revoked = watch, .certified_node = other_node_};
  }
  auto why_revoked = [keys = options_.keys, id = key_.value().id] {
    return keys->find(id) ? std::nullopt : std::optional<std::string>{"the secret of this link was deleted from the secret-file"};
  };
  return {.socket = socket, .tls = std::move(tls_), .why_revoked = why_revoked};
}

} // namespace synod
