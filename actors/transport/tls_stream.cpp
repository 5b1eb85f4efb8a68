#include "synod/actors/transport/tls_stream.hpp"

#include "synod/actors/role/cluster.hpp"

#include <caf/all.hpp>

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <cstring>
#include <new>
#include <stdexcept>
#include <utility>

// OpenSSL's error queue belongs to the thread. Each function clears it first, or it would see the error of another connection.

namespace synod {

namespace {

constexpr size_t max_idle_tls_input_bytes = 16u << 10;

/// OpenSSL would free its tables at `exit`, while a global node still has links. Only its first initialization can prevent that.
[[gnu::constructor(101)]] void keep_openssl_at_exit() {
  ::OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, nullptr);
}

/// Returns whether the last failure in this thread means that a record has arrived damaged, here or at the other side.
bool is_damaged_record() {
  switch (ERR_GET_REASON(::ERR_peek_error())) {
    case SSL_R_DECRYPTION_FAILED_OR_BAD_RECORD_MAC:
    case SSL_R_BAD_RECORD_TYPE:
    case SSL_R_WRONG_VERSION_NUMBER:
    case SSL_R_PACKET_LENGTH_TOO_LONG:
    case SSL_R_ENCRYPTED_LENGTH_TOO_LONG:
    case SSL_R_SSLV3_ALERT_BAD_RECORD_MAC:
    case SSL_R_TLSV1_ALERT_RECORD_OVERFLOW:
      return true;
    default:
      return false;
  }
}

} // namespace

std::string openssl_reason() {
  auto code = ::ERR_peek_error();
  auto* text = ERR_SYSTEM_ERROR(code) ? std::strerror(ERR_GET_REASON(code)) : ::ERR_reason_error_string(code);
  return text ? text : "unknown error";
}

tls_context make_tls_context() {
  tls_context context{::SSL_CTX_new(::TLS_method()), &::SSL_CTX_free};
  if (!context)
    throw std::bad_alloc{};
  SSL_CTX_set_min_proto_version(context.get(), TLS1_2_VERSION);
  // The host's openssl.cnf may turn off TLS 1.3, which links and `min-version` need.
  SSL_CTX_set_max_proto_version(context.get(), 0);
  ::SSL_CTX_clear_options(context.get(), SSL_OP_NO_TLSv1_3);
  // The other side chooses the group before it has proved anything, and one exchange with ffdhe8192 takes 150 ms.
  auto has_groups = SSL_CTX_set1_groups_list(context.get(), "X25519MLKEM768:X25519:P-256:P-384") == 1 // OpenSSL 3.5 and later
                    || SSL_CTX_set1_groups_list(context.get(), "X25519:P-256:P-384") == 1;
  if (!has_groups || ::SSL_CTX_set_cipher_list(context.get(), "ECDHE+AESGCM:ECDHE+CHACHA20") != 1)
    throw std::runtime_error{"libssl lacks the required groups or ciphers: " + openssl_reason()};
  ::SSL_CTX_set_options(context.get(), SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_TICKET);
  ::SSL_CTX_set_num_tickets(context.get(), 0);
  SSL_CTX_set_session_cache_mode(context.get(), SSL_SESS_CACHE_OFF);
  SSL_CTX_set_mode(context.get(), SSL_MODE_RELEASE_BUFFERS);
  return context;
}

/// Lets OpenSSL use `input_` and `output_`. Its own memory buffers would need another copy, and never shrink.
struct tls_stream::buffers {
  static tls_stream& of(BIO* bio) { return *static_cast<tls_stream*>(::BIO_get_data(bio)); }

  static int read(BIO* bio, char* to, size_t size, size_t* done) {
    auto& self = of(bio);
    BIO_clear_retry_flags(bio);
    if (self.reads_left_ == 0) {
      self.failure_ = "it sends too many records or key updates";
      return 0;
    }
    *done = self.input_.copy(to, size, self.input_used_);
    self.input_used_ += *done;
    if (*done > 0) {
      --self.reads_left_;
      return 1;
    }
    self.input_.clear();
    self.input_used_ = 0;
    if (self.input_.capacity() > max_idle_tls_input_bytes)
      self.input_.shrink_to_fit();
    BIO_set_retry_read(bio);
    return 0;
  }

  static int write(BIO* bio, const char* from, size_t size, size_t* done) {
    auto& output = of(bio).output_;
    output.insert(output.end(), from, from + size);
    *done = size;
    return 1;
  }

  /// A key update takes 27 bytes and costs about as much as several commands. OpenSSL has no limit for them.
  static void count_key_update(int is_sent, int, int type, const void* content, size_t size, SSL*, void* stream) {
    if (is_sent || type != SSL3_RT_HANDSHAKE || size == 0 || *static_cast<const unsigned char*>(content) != SSL3_MT_KEY_UPDATE)
      return;
    auto& self = *static_cast<tls_stream*>(stream);
    auto second = std::chrono::floor<std::chrono::seconds>(std::chrono::steady_clock::now().time_since_epoch());
    self.key_updates_ = std::exchange(self.key_update_second_, second) == second ? self.key_updates_ + 1 : 1;
    if (self.key_updates_ > max_key_updates_per_second)
      self.reads_left_ = 0;
  }

  static BIO_METHOD* method() {
    static BIO_METHOD* const made = [] {
      auto* methods = ::BIO_meth_new(::BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "synod");
      if (!methods)
        throw std::bad_alloc{};
      ::BIO_meth_set_read_ex(methods, &read);
      ::BIO_meth_set_write_ex(methods, &write);
      ::BIO_meth_set_ctrl(methods, [](BIO*, int command, long, void*) -> long { return command == BIO_CTRL_FLUSH; });
      return methods;
    }();
    return made;
  }
};

tls_stream::tls_stream(const tls_context& context, tls_side side)
  : context_{context}, tls_{::SSL_new(context.get())}, awaits_hello_{side == tls_side::accepts} {
  auto* bytes = tls_ ? ::BIO_new(buffers::method()) : nullptr;
  if (!bytes) {
    ::SSL_free(tls_);
    throw std::bad_alloc{};
  }
  ::BIO_set_data(bytes, this);
  ::BIO_set_init(bytes, 1);
  ::SSL_set_bio(tls_, bytes, bytes);
  ::SSL_set_msg_callback(tls_, &buffers::count_key_update);
  SSL_set_msg_callback_arg(tls_, this);
  if (side == tls_side::accepts)
    ::SSL_set_accept_state(tls_);
  else
    ::SSL_set_connect_state(tls_);
}

tls_stream::~tls_stream() {
  ::SSL_free(tls_);
}

void tls_stream::expect_host(const std::string& host) {
  if (::SSL_set1_host(tls_, host.c_str()) != 1)
    failure_ = "the host name cannot be verified";
  if (!is_ip_address(host))
    SSL_set_tlsext_host_name(tls_, host.c_str());
}

std::string tls_stream::take_input() {
  return std::exchange(input_, {}).substr(std::exchange(input_used_, 0));
}

std::string tls_stream::take_output() {
  auto bytes = std::exchange(output_, {});
  return {bytes.begin(), bytes.end()};
}

/// Examines a call that did not succeed. Returns true if it only waits for input; otherwise records the failure.
bool tls_stream::needs_input(int result) {
  if (failure_)
    return false;
  auto why = ::SSL_get_error(tls_, result);
  if (why == SSL_ERROR_WANT_READ)
    return true;
  if (why == SSL_ERROR_ZERO_RETURN && established_) // An orderly close
    return false;
  // A session with a pre-shared key has no certificate, so its result of verification is always an error.
  auto verified = ::SSL_session_reused(tls_) == 1 ? X509_V_OK : ::SSL_get_verify_result(tls_);
  failure_ = verified == X509_V_OK ? openssl_reason() : ::X509_verify_cert_error_string(verified);
  alert_ = std::max(0, ERR_GET_REASON(::ERR_peek_error()) - SSL_AD_REASON_OFFSET);
  if (established_ && is_damaged_record())
    failure_ = "bytes were changed in transit (" + *failure_ + "); check the network hardware and any proxy on the path";
  return false;
}

/// OpenSSL would allocate up to 128 KiB for the length that an unauthenticated peer announces. Returns true if the handshake may
/// start.
bool tls_stream::check_hello_size() {
  auto number = [this](size_t at, size_t size) {
    size_t value = 0;
    for (auto byte : input_.substr(at, size))
      value = value << 8 | static_cast<unsigned char>(byte);
    return value;
  };
  if (!input_.empty() && input_[0] != SSL3_RT_HANDSHAKE)
    failure_ = "it does not use TLS";
  else if (input_.size() < SSL3_RT_HEADER_LENGTH + SSL3_HM_HEADER_LENGTH)
    return false;
  else if (number(3, 2) < SSL3_HM_HEADER_LENGTH || input_[5] != SSL3_MT_CLIENT_HELLO || number(6, 3) > max_hello_bytes)
    failure_ = "its ClientHello is malformed or too long";
  awaits_hello_ = false;
  return !failure_;
}

bool tls_stream::shake_hands() {
  if (established_ || failure_ || (awaits_hello_ && !check_hello_size()))
    return established_;
  ::ERR_clear_error();
  auto result = ::SSL_do_handshake(tls_);
  established_ = result == 1;
  if (!established_)
    needs_input(result);
  return established_;
}

std::optional<size_t> tls_stream::read(char* to, size_t size) {
  shake_hands();
  if (failure_)
    return std::nullopt;
  if (!established_)
    return 0;
  ::ERR_clear_error();
  size_t count = 0;
  auto result = ::SSL_read_ex(tls_, to, size, &count);
  return result == 1 || needs_input(result) ? std::optional{count} : std::nullopt;
}

bool tls_stream::write(std::string_view bytes) {
  ::ERR_clear_error();
  records_ += 1 + bytes.size() / SSL3_RT_MAX_PLAIN_LENGTH;
  if (records_ >= records_per_key && ::SSL_version(tls_) == TLS1_3_VERSION
      && ::SSL_key_update(tls_, SSL_KEY_UPDATE_NOT_REQUESTED) == 1)
    records_ = 0;
  size_t count = 0;
  if (!failure_ && !bytes.empty() && ::SSL_write_ex(tls_, bytes.data(), bytes.size(), &count) != 1)
    failure_ = openssl_reason();
  return !failure_;
}

void tls_stream::close() {
  if (established_ && !failure_)
    ::SSL_shutdown(tls_);
}

} // namespace synod
