// Certificates for TLS between clients and gateways.
#pragma once

#include "synod/actors/role/cluster.hpp"
#include "synod/actors/transport/tls_stream.hpp"

#include <caf/expected.hpp>

#include <chrono>
#include <optional>
#include <string>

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
/// Verifies a client's certificate again, with the authorities of `context`. Returns when its chain expires, or why it
/// is not trusted now.
caf::expected<std::chrono::sys_seconds> verify_client(tls_stream& connection, const tls_context& context);

} // namespace synod
