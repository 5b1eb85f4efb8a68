// TLS for one connection, without a socket.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

struct ssl_st;
struct ssl_ctx_st;

namespace synod {

enum class tls_side { connects, accepts };

/// OpenSSL's settings for many connections. Each connection keeps the context that it was created with.
using tls_context = std::shared_ptr<ssl_ctx_st>;

/// Returns a context for TLS 1.2 and later with ECDHE and AEAD ciphers only, without renegotiation and session tickets.
tls_context make_tls_context();

/// Returns the reason for the last failure of OpenSSL in this thread.
std::string openssl_reason();

/// Encrypts and decrypts the bytes of one connection. The owner moves them between this object and its socket, and limits them.
class tls_stream {
public:
  /// A connection renews its sending key after this many records, long before the limit of AES-GCM (RFC 8446, section 5.5).
  static constexpr size_t records_per_key = 1u << 16;
  static constexpr size_t max_key_updates_per_second = 64; ///< more from the other side fail the connection
  static constexpr size_t max_hello_bytes = 16u << 10;     ///< a longer ClientHello fails the handshake

  tls_stream(const tls_context& context, tls_side side);
  ~tls_stream();
  tls_stream(const tls_stream&) = delete;
  tls_stream& operator=(const tls_stream&) = delete;

  /// Requires that the server's certificate is for this host name or IP address. Call it before the handshake.
  void expect_host(const std::string& host);

  /// Adds bytes from the socket.
  void receive(std::string_view bytes) { input_.append(bytes); }
  /// Removes and returns the received bytes that TLS has not used.
  std::string take_input();
  /// Bytes for the socket. The owner removes what it has sent.
  std::vector<char>& output() { return output_; }
  /// Removes and returns all of `output`.
  std::string take_output();
  /// Fails the connection after about `count` further records, because even an empty record costs time.
  void limit_records(size_t count) { reads_left_ = 2 * count; }
  void unlimit_records() { reads_left_ = SIZE_MAX; }

  /// Continues the handshake. Returns true if it is complete.
  bool shake_hands();
  bool is_established() const { return established_; }
  /// Decrypts up to `size` bytes, and continues the handshake first if necessary. Returns the number of bytes, 0 if more input is
  /// needed, or `nullopt` if the connection has failed or the other side has closed it.
  std::optional<size_t> read(char* to, size_t size);
  /// Encrypts `bytes` into `output`. Requires a complete handshake. Returns false if the connection has failed.
  bool write(std::string_view bytes);
  /// Writes the notification that nothing more follows.
  void close();

  /// Returns why the connection has failed, or `nullopt` if it has not.
  const std::optional<std::string>& failure() const { return failure_; }
  /// Returns the number of the alert with which the other side has reported the failure, or 0.
  int alert() const { return alert_; }
  const tls_context& context() const { return context_; }
  ssl_st* native() { return tls_; }

private:
  struct buffers;

  bool check_hello_size();
  bool needs_input(int result);

  tls_context context_;
  ssl_st* tls_;
  std::string input_;
  size_t input_used_ = 0;
  size_t reads_left_ = SIZE_MAX; // OpenSSL reads the header and the body of a record separately
  std::vector<char> output_;
  size_t records_ = 0;     // sent with the present key
  size_t key_updates_ = 0; // received in key_update_second_
  std::chrono::seconds key_update_second_{};
  bool awaits_hello_;
  bool established_ = false;
  std::optional<std::string> failure_;
  int alert_ = 0;
};

} // namespace synod
