// The handshake with a client.
#pragma once

#include "synod/actors/transport/handshake.hpp"

#include <utility>

namespace synod {

/// The accepting side of TLS with certificates. Without a context, the handshake is complete from the start.
class client_handshake : public handshake {
public:
  static constexpr size_t max_bytes = 48u << 10; ///< the client is refused if it sends more

  explicit client_handshake(tls_context context) : context_{std::move(context)} {}

  void receive(std::string_view bytes) override {
    if (!tls_)
      tls_ = std::make_unique<tls_stream>(context_, tls_side::accepts);
    tls_->receive(bytes);
    received_bytes_ += bytes.size();
    if (!tls_->shake_hands() && (tls_->failure() || received_bytes_ > max_bytes))
      refusal_ = "TLS has failed: " + tls_->failure().value_or("its handshake is too long");
  }
  std::string take_output() override { return tls_ ? tls_->take_output() : std::string{}; }
  bool is_complete() const override { return !context_ || (tls_ && tls_->is_established()); }
  const std::optional<std::string>& refusal() const override { return refusal_; }
  peer_connection finish(int socket) override { return {socket, std::move(tls_)}; }

private:
  tls_context context_;
  std::unique_ptr<tls_stream> tls_; // null until the client has sent something
  size_t received_bytes_ = 0;
  std::optional<std::string> refusal_;
};

} // namespace synod
