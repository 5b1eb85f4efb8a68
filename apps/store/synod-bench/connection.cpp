#include "connection.hpp"

#include <algorithm>
#include <charconv>
#include <utility>

namespace synod::bench {

namespace {

constexpr std::chrono::milliseconds reconnect_pause{100};

// These callbacks build no reply objects and keep only the text of an error. hiredis requires a result that is not null.
void* of_string(const redisReadTask* task, char* text, size_t size) {
  if (task->type == REDIS_REPLY_ERROR && !task->parent)
    static_cast<std::optional<std::string>*>(task->privdata)->emplace(text, size);
  return task->privdata;
}

template <class... Ts> // The parameters of these functions differ between hiredis 0.14 and 1.2.
void* of_other(const redisReadTask* task, Ts...) {
  return task->privdata;
}

redisReplyObjectFunctions make_reply_functions() {
  redisReplyObjectFunctions all{}; // hiredis creates no object for replies without a function.
  all.createString = of_string;
  all.createArray = of_other;
  all.createInteger = of_other;
  all.createNil = of_other;
  all.freeObject = [](void*) {};
  return all;
}

redisReplyObjectFunctions reply_functions = make_reply_functions();

void append_text(std::string& out, std::string_view text) {
  char digits[20];
  auto end = std::to_chars(digits, digits + sizeof digits, text.size()).ptr;
  out += '$';
  out.append(digits, end);
  out += "\r\n";
  out += text;
  out += "\r\n";
}

} // namespace

connection::connection(owner& of, uv_loop_t& loop, std::vector<char>& buffer, const options& settings,
                       const options::endpoint& target, const sockaddr_storage& to)
  : owner_{of}, loop_{loop}, buffer_{buffer}, settings_{settings}, target_{target}, name_{target.name()}, to_{to} {}

connection::~connection() {
  redisReaderFree(reader_);
}

void connection::connect() {
  tls_.reset();
  uv_tcp_init(&loop_, &socket_);
  socket_.data = connecting_.data = write_.data = this;
  uv_tcp_nodelay(&socket_, 1);
  auto failure = uv_tcp_connect(&connecting_, &socket_, reinterpret_cast<sockaddr*>(&to_), [](uv_connect_t* request, int status) {
    static_cast<connection*>(request->data)->on_connected(status);
  });
  if (failure != 0)
    lose(uv_strerror(failure));
}

void connection::on_connected(int status) {
  if (closed_ || status == UV_ECANCELED)
    return;
  if (status != 0)
    return lose(uv_strerror(status));
  redisReaderFree(reader_);
  reader_ = redisReaderCreateWithFunctions(&reply_functions);
  reader_->privdata = &error_;
  uv_read_start(
    stream(),
    [](uv_handle_t* handle, size_t, uv_buf_t* buffer) {
      auto& bytes = static_cast<connection*>(handle->data)->buffer_;
      *buffer = uv_buf_init(bytes.data(), static_cast<unsigned>(bytes.size()));
    },
    [](uv_stream_t* stream, ssize_t size, const uv_buf_t* buffer) {
      auto* self = static_cast<connection*>(stream->data);
      if (size < 0)
        self->lose(size == UV_EOF ? "closed by the server" : uv_strerror(static_cast<int>(size)));
      else if (self->tls_)
        self->decrypt({buffer->base, static_cast<size_t>(size)});
      else
        self->on_bytes(buffer->base, static_cast<size_t>(size));
    });
  if (!settings_.tls)
    return log_in();
  tls_.emplace(settings_.tls, tls_side::connects).expect_host(target_.host);
  decrypt({}); // Starts the handshake.
}

void connection::decrypt(std::string_view bytes) {
  tls_->receive(bytes);
  if (!tls_->is_established() && tls_->shake_hands())
    log_in();
  for (std::optional<size_t> size; !uv_is_closing(handle()) && (size = tls_->read(buffer_.data(), buffer_.size())) > 0u;)
    on_bytes(buffer_.data(), *size);
  if (tls_->failure())
    return owner_.fail(name_ + ": TLS has failed: " + *tls_->failure());
  flush();
}

void connection::log_in() {
  logs_in_ = !settings_.password.empty();
  if (!logs_in_)
    return become_ready();
  next_out_ += "*3\r\n$4\r\nAUTH\r\n";
  append_text(next_out_, settings_.user);
  append_text(next_out_, settings_.password);
  flush();
}

void connection::become_ready() {
  connected_ = true;
  owner_.on_connected(*this);
}

void connection::append(const command& command, clock::time_point due) {
  next_out_ += command.read ? "*2\r\n$3\r\nGET\r\n" : "*3\r\n$3\r\nSET\r\n";
  append_text(next_out_, command.key);
  if (!command.read)
    append_text(next_out_, command.value);
  in_flight_.push_back({command.read, due});
  ungrouped_ += settings_.waits;
}

void connection::flush() {
  if (ungrouped_ > 0) {
    next_out_ += "*3\r\n$4\r\nWAIT\r\n$1\r\n1\r\n$1\r\n0\r\n";
    group_sizes_.push_back(std::exchange(ungrouped_, 0));
  }
  if (writing_ || !socket_.loop || uv_is_closing(handle()))
    return;
  if (tls_) { // The code below empties `next_out_`, so nothing is encrypted twice.
    tls_->write(next_out_);
    next_out_.assign(tls_->output().begin(), tls_->output().end());
    tls_->output().clear();
  }
  if (next_out_.empty())
    return;
  auto buffer = uv_buf_init(next_out_.data(), static_cast<unsigned>(next_out_.size()));
  auto taken = uv_try_write(stream(), &buffer, 1);
  if (taken < 0 && taken != UV_EAGAIN)
    return lose(uv_strerror(taken));
  next_out_.erase(0, static_cast<size_t>(std::max(taken, 0)));
  if (next_out_.empty())
    return;
  out_.swap(next_out_);
  next_out_.clear();
  buffer = uv_buf_init(out_.data(), static_cast<unsigned>(out_.size()));
  writing_ = true;
  uv_write(&write_, stream(), &buffer, 1, [](uv_write_t* request, int status) {
    auto* self = static_cast<connection*>(request->data);
    self->writing_ = false;
    if (status == 0)
      self->flush();
  });
}

void connection::on_bytes(const char* bytes, size_t size) {
  redisReaderFeed(reader_, bytes, size);
  void* reply = nullptr;
  while (connected_ || logs_in_) { // Handling a reply may close the connection.
    error_.reset();
    if (redisReaderGetReply(reader_, &reply) != REDIS_OK)
      return owner_.fail(name_ + ": not the Redis protocol: " + reader_->errstr);
    if (!reply)
      break;
    if (std::exchange(logs_in_, false) && !error_)
      return become_ready();
    if (in_flight_.empty())
      return owner_.fail(name_ + ": " + error_.value_or("received a reply without a request"));
    on_reply();
  }
  if (connected_)
    owner_.on_capacity(*this);
}

void connection::on_reply() {
  auto complete = [this](const std::optional<std::string>& error) {
    auto [read, due] = in_flight_.front();
    in_flight_.pop_front();
    owner_.on_answered(read, due, error);
  };
  if (group_sizes_.empty())
    return complete(error_);
  if (group_errors_.size() < group_sizes_.front())
    return group_errors_.push_back(error_);
  group_sizes_.pop_front();
  for (auto& error : std::exchange(group_errors_, {}))
    if (connected_)
      complete(error ? error : error_);
}

/// Closes, and connects again after a pause.
void connection::lose(const std::string& why) {
  if (closed_ || uv_is_closing(handle()))
    return;
  auto is_lost = std::exchange(connected_, false);
  logs_in_ = false;
  auto lost = std::exchange(in_flight_, {});
  group_sizes_.clear();
  group_errors_.clear();
  next_out_.clear();
  uv_close(handle(), [](uv_handle_t* handle) {
    auto* self = static_cast<connection*>(handle->data);
    if (!self->closed_)
      self->connect_later();
  });
  auto what = name_ + ": " + why;
  if (is_lost)
    owner_.on_lost(what, lost);
  else
    owner_.on_unreachable(what);
}

void connection::connect_later() {
  uv_timer_init(&loop_, &reconnect_timer_);
  reconnect_timer_.data = this;
  uv_timer_start(
    &reconnect_timer_,
    [](uv_timer_t* timer) {
      uv_close(reinterpret_cast<uv_handle_t*>(timer), [](uv_handle_t* ended) {
        auto* self = static_cast<connection*>(ended->data);
        self->reconnect_timer_ = {};
        if (!self->closed_)
          self->connect();
      });
    },
    reconnect_pause.count(), 0);
}

void connection::close() {
  closed_ = true;
  if (socket_.loop && !uv_is_closing(handle()))
    uv_close(handle(), nullptr);
  if (reconnect_timer_.loop && !uv_is_closing(reinterpret_cast<uv_handle_t*>(&reconnect_timer_)))
    uv_close(reinterpret_cast<uv_handle_t*>(&reconnect_timer_), nullptr);
}

} // namespace synod::bench
