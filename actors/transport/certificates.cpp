#include "synod/actors/transport/certificates.hpp"

#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/diagnostics/system_errors.hpp"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <cerrno>
#include <ctime>
#include <functional>
#include <memory>
#include <new>
#include <system_error>

namespace synod {

namespace {

constexpr long max_presented_chain_bytes = 32 << 10;

/// `load` lets OpenSSL read the file, and returns whether that has succeeded. OpenSSL takes a failed read for the end of the
/// file, so only errno shows why a certificate or a revocation list is missing.
caf::error load_pem_file(const std::filesystem::path& file, const std::string& expected, const std::function<bool()>& load) {
  errno = 0;
  auto is_loaded = load();
  auto number = errno;
  if (is_loaded && number != EIO && number != ESTALE)
    return caf::none;
  auto problem = system_failure(number, file.string() + ": cannot be read: " + std::generic_category().message(number));
  if (number != 0 && problem != caf::sec::invalid_argument)
    return problem;
  return invalid_input(file.string() + ": expected " + expected + " (" + openssl_reason() + ")");
}

std::chrono::sys_seconds seconds_of(const ASN1_TIME* time) {
  std::tm parts{};
  return std::chrono::sys_seconds{std::chrono::seconds{::ASN1_TIME_to_tm(time, &parts) == 1 ? ::timegm(&parts) : 0}};
}

void narrow(validity& period, const X509* certificate) {
  period.from = std::max(period.from, seconds_of(::X509_get0_notBefore(certificate)));
  period.until = std::min(period.until, seconds_of(::X509_get0_notAfter(certificate)));
}

validity validity_of(const STACK_OF(X509) * chain) {
  validity period;
  for (int i = 0; i < sk_X509_num(chain); ++i)
    narrow(period, sk_X509_value(chain, i));
  return period;
}

/// Called for each certificate of a chain. OpenSSL's own check uses only one list for each authority. It also refuses everybody
/// if that list is missing or outdated.
int refuse_revoked(int is_valid, X509_STORE_CTX* verification) {
  auto* certificate = ::X509_STORE_CTX_get_current_cert(verification);
  if (is_valid != 1 || !certificate)
    return is_valid;
  auto* lists = ::X509_STORE_CTX_get1_crls(verification, ::X509_get_issuer_name(certificate));
  auto is_revoked = false;
  for (int i = 0; i < sk_X509_CRL_num(lists); ++i)
    is_revoked |= ::X509_CRL_get0_by_cert(sk_X509_CRL_value(lists, i), nullptr, certificate) == 1;
  sk_X509_CRL_pop_free(lists, ::X509_CRL_free);
  if (is_revoked)
    ::X509_STORE_CTX_set_error(verification, X509_V_ERR_CERT_REVOKED);
  return is_revoked ? 0 : 1;
}

using verification_ptr = std::unique_ptr<X509_STORE_CTX, void (*)(X509_STORE_CTX*)>;

/// Prepares the verification of the certificate of that side, with the authorities and revocation lists of `context`.
verification_ptr verification_of(const tls_context& context, X509* certificate, STACK_OF(X509) * chain, tls_side side) {
  verification_ptr made{::X509_STORE_CTX_new(), &::X509_STORE_CTX_free};
  if (!made || ::X509_STORE_CTX_init(made.get(), ::SSL_CTX_get_cert_store(context.get()), certificate, chain) != 1)
    throw std::bad_alloc{};
  ::X509_STORE_CTX_set_default(made.get(), side == tls_side::connects ? "ssl_client" : "ssl_server");
  ::X509_STORE_CTX_set_verify_cb(made.get(), &refuse_revoked);
  return made;
}

} // namespace

caf::expected<tls_context> load_certificates(tls_side side, const tls_files& files) {
  auto context = make_tls_context();
  auto* settings = context.get();
  ::ERR_clear_error();
  if (files.requires_tls_1_3)
    SSL_CTX_set_min_proto_version(settings, TLS1_3_VERSION);
  SSL_CTX_set_max_cert_list(settings, max_presented_chain_bytes);
  ::SSL_CTX_set_default_passwd_cb(settings, [](char*, int, int, void*) { return -1; }); // OpenSSL would ask at the terminal.
  if (side == tls_side::accepts || !files.certificate.empty()) {
    auto load_chain = [&] { return ::SSL_CTX_use_certificate_chain_file(settings, files.certificate.c_str()) == 1; };
    if (auto problem = load_pem_file(files.certificate, "a certificate in PEM format", load_chain))
      return problem;
    auto load_key = [&] {
      return ::SSL_CTX_use_PrivateKey_file(settings, files.key.c_str(), SSL_FILETYPE_PEM) == 1
             && ::SSL_CTX_check_private_key(settings) == 1;
    };
    auto expected_key = "the key of " + files.certificate.string() + " in PEM format, without a passphrase";
    if (auto problem = load_pem_file(files.key, expected_key, load_key))
      return problem;
  }
  if (!files.authorities.empty()) {
    auto load_authorities = [&] { return ::SSL_CTX_load_verify_file(settings, files.authorities.c_str()) == 1; };
    if (auto problem = load_pem_file(files.authorities, "certificates in PEM format", load_authorities))
      return problem;
    ::X509_STORE_set_flags(::SSL_CTX_get_cert_store(settings), X509_V_FLAG_PARTIAL_CHAIN); // An intermediate authority suffices.
    if (!validity_of_authorities(context))
      return invalid_input(files.authorities.string() + ": expected certificates, found only revocation lists");
  } else if (side == tls_side::connects) {
    ::SSL_CTX_set_default_verify_paths(settings);
  }
  if (!files.authorities.empty() || side == tls_side::connects)
    ::SSL_CTX_set_verify(settings, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, &refuse_revoked);
  return context;
}

validity validity_of_chain(const tls_context& context) {
  STACK_OF(X509)* intermediates = nullptr;
  SSL_CTX_get0_chain_certs(context.get(), &intermediates);
  auto period = validity_of(intermediates);
  narrow(period, ::SSL_CTX_get0_certificate(context.get()));
  return period;
}

std::optional<validity> validity_of_authorities(const tls_context& context) {
  auto* authorities = ::X509_STORE_get1_all_certs(::SSL_CTX_get_cert_store(context.get()));
  auto now = std::chrono::floor<std::chrono::seconds>(std::chrono::system_clock::now());
  auto quality = [now](const validity& period) { return std::pair{period.from <= now && now <= period.until, period.until}; };
  std::optional<validity> best;
  for (int i = 0; i < sk_X509_num(authorities); ++i) {
    validity period;
    narrow(period, sk_X509_value(authorities, i));
    if (!best || quality(period) > quality(*best))
      best = period;
  }
  sk_X509_pop_free(authorities, ::X509_free);
  return best;
}

std::optional<std::string> check_server_certificate(const tls_context& context) {
  if (::X509_check_purpose(::SSL_CTX_get0_certificate(context.get()), X509_PURPOSE_SSL_SERVER, 0) != 1)
    return "its key usage does not include servers";
  tls_stream server{context, tls_side::accepts}, client{make_tls_context(), tls_side::connects};
  for (int flights = 0; flights < 3 && !client.shake_hands(); ++flights) {
    server.receive(client.take_output());
    server.shake_hands();
    client.receive(server.take_output());
  }
  if (client.is_established())
    return std::nullopt;
  return "a trial handshake fails: " + server.failure().value_or(client.failure().value_or("it does not end"));
}

std::optional<std::chrono::sys_seconds> expiry_of_peer(tls_stream& connection) {
  auto* chain = ::SSL_get0_verified_chain(connection.native());
  return sk_X509_num(chain) > 0 ? std::optional{validity_of(chain).until} : std::nullopt;
}

caf::expected<std::chrono::sys_seconds> verify_peer(tls_stream& connection, const tls_context& context) {
  auto* tls = connection.native();
  auto verification = verification_of(context, ::SSL_get0_peer_certificate(tls), ::SSL_get_peer_cert_chain(tls),
                                      ::SSL_is_server(tls) == 1 ? tls_side::connects : tls_side::accepts);
  if (::X509_verify_cert(verification.get()) == 1)
    return validity_of(::X509_STORE_CTX_get0_chain(verification.get())).until;
  return invalid_input(::X509_verify_cert_error_string(::X509_STORE_CTX_get_error(verification.get())));
}

int check_node_identity(X509* certificate, const std::string& node) {
  constexpr uint32_t usages = XKU_SSL_SERVER | XKU_SSL_CLIENT; // A certificate without any would suit every purpose.
  if ((::X509_get_extension_flags(certificate) & EXFLAG_XKUSAGE) == 0
      || (::X509_get_extended_key_usage(certificate) & usages) != usages)
    return X509_V_ERR_INVALID_PURPOSE;
  if (node.empty())
    return X509_V_OK;
  char* matched = nullptr;
  ::X509_check_host(certificate, node.data(), node.size(), X509_CHECK_FLAG_NO_WILDCARDS, &matched);
  auto is_exact = matched != nullptr && node == matched; // OpenSSL ignores the case, and takes ".a" for any name that ends so.
  OPENSSL_free(matched);
  return is_exact ? X509_V_OK : X509_V_ERR_HOSTNAME_MISMATCH;
}

std::optional<std::string> check_own_certificate(const tls_context& context, const std::string& node) {
  auto* certificate = ::SSL_CTX_get0_certificate(context.get());
  auto identity = node.empty() ? X509_V_OK : check_node_identity(certificate, node);
  if (identity == X509_V_ERR_HOSTNAME_MISMATCH)
    return "it lacks the DNS name '" + node + "'";
  STACK_OF(X509)* intermediates = nullptr;
  SSL_CTX_get0_chain_certs(context.get(), &intermediates);
  auto verification = verification_of(context, certificate, intermediates, tls_side::connects);
  ::X509_STORE_CTX_set_flags(verification.get(), X509_V_FLAG_NO_CHECK_TIME);
  auto found = ::X509_verify_cert(verification.get()) == 1 ? identity : ::X509_STORE_CTX_get_error(verification.get());
  if (found == X509_V_ERR_INVALID_PURPOSE)
    return node.empty() ? "it lacks the key usage clientAuth" : "it lacks the key usage serverAuth or clientAuth";
  if (found == X509_V_ERR_CERT_REVOKED)
    return std::string{own_is_revoked};
  if (found != X509_V_OK)
    return std::string{"the authorities do not accept it: "} + ::X509_verify_cert_error_string(found);
  return std::nullopt;
}

bool have_same_certificate(const tls_context& one, const tls_context& other) {
  return ::X509_cmp(::SSL_CTX_get0_certificate(one.get()), ::SSL_CTX_get0_certificate(other.get())) == 0;
}

bool has_other_certificate(const tls_context& context, tls_stream& connection) {
  return ::X509_cmp(::SSL_CTX_get0_certificate(context.get()), ::SSL_get_certificate(connection.native())) != 0;
}

} // namespace synod
