// Certificates for TLS, at the ports for clients and between nodes.
#pragma once

#include "synod/actors/role/cluster.hpp"
#include "synod/actors/transport/tls_stream.hpp"

#include <caf/expected.hpp>

#include <chrono>
#include <optional>
#include <string>

struct x509_st;

namespace synod {

/// Loads PEM files. Returns a context for TLS with certificates, or an error that names the file.
///
/// The accepting side requires a certificate from its clients if it has authorities. The connecting side always verifies the
/// server, by default with the system's authorities; its own certificate and key may be empty. A revocation list in the file of
/// the authorities applies regardless of its dates and its signature, because the operator has put it there.
caf::expected<tls_context> load_certificates(tls_side side, const tls_files& files);

/// The time in which a certificate or a chain is valid.
struct validity {
  std::chrono::sys_seconds from = std::chrono::sys_seconds::min();
  std::chrono::sys_seconds until = std::chrono::sys_seconds::max();
};

/// Returns the time in which the certificate of `context` and all its intermediate certificates are valid.
validity validity_of_chain(const tls_context& context);
/// Returns the dates of the authority of `context` that lasts longest, preferring one that is valid now, or `nullopt` if there is
/// none.
std::optional<validity> validity_of_authorities(const tls_context& context);
/// Returns why no client could use the server's certificate, apart from its dates and its issuer, or `nullopt`.
std::optional<std::string> check_server_certificate(const tls_context& context);

/// Returns when the chain that the other side has presented expires, or `nullopt` if it has presented none.
std::optional<std::chrono::sys_seconds> expiry_of_peer(tls_stream& connection);
/// Verifies the other side's certificate again, with the authorities of `context`. Returns when its chain expires, or why it
/// is not trusted now.
caf::expected<std::chrono::sys_seconds> verify_peer(tls_stream& connection, const tls_context& context);

/// Returns 0 if the certificate may act as `node`, or else an error number of OpenSSL's verification. It must have exactly that
/// name, as a DNS name or else as its common name. It must also list the usages for servers and clients; that of a client lacks
/// the first. An empty `node` skips the name.
int check_node_identity(x509_st* certificate, const std::string& node);
inline constexpr std::string_view own_is_revoked = "it is revoked";
/// Returns why nodes with the authorities of `context` would refuse its own certificate, apart from its dates, or `nullopt`.
/// `node` is empty for a client.
std::optional<std::string> check_own_certificate(const tls_context& context, const std::string& node);
bool have_same_certificate(const tls_context& one, const tls_context& other);
/// Returns whether `context` has another certificate than the one that this side of the connection has presented.
bool has_other_certificate(const tls_context& context, tls_stream& connection);

} // namespace synod
