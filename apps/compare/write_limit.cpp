// The unavoidable work of a replicated write, without a protocol, a store, checksums or TLS. The script `limit` runs it.
//
// Three processes take part. The leader collects the bytes of its clients, and has one batch in flight. The leader and the voter
// both sync that batch, and the leader then replies +OK for each command. The third process only receives the bytes.
//
// Usage: write-limit PORT DIRECTORY     All processes stop when the first one stops.
#include <fcntl.h>
#include <liburing.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <span>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

namespace {

constexpr size_t block_bytes = 4096, log_bytes = 64u << 20, max_batch_bytes = 8u << 20, read_bytes = 64u << 10;
constexpr size_t deferred_bytes = 64u << 10; // The third process gets this much at once.

void require(bool holds, const char* what) {
  if (holds)
    return;
  std::perror(what);
  std::exit(1);
}

void send_all(int to, std::string_view bytes) {
  require(::send(to, bytes.data(), bytes.size(), MSG_NOSIGNAL) == std::ssize(bytes), "send");
}

int without_delay(int socket) {
  int on = 1;
  require(::setsockopt(socket, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on) == 0, "socket");
  return socket;
}

/// Starts with its own size, so that the voter finds its end.
struct alignas(block_bytes) record {
  size_t size = sizeof size;
  char content[max_batch_bytes - sizeof size];

  char* begin() { return reinterpret_cast<char*>(this); }
  size_t padded_size() const { return (size + block_bytes - 1) / block_bytes * block_bytes; }
};

/// A preallocated file that is overwritten in a circle. Each write is synced.
class circular_log {
public:
  explicit circular_log(const std::string& path) : file{::open(path.c_str(), O_WRONLY | O_CREAT | O_DIRECT | O_DSYNC, 0600)} {
    static record filler;
    for (size_t written = 0; written < log_bytes; written += sizeof filler)
      require(::write(file, &filler, sizeof filler) == sizeof filler, path.c_str());
  }

  /// Returns the offset for a write of this size.
  off_t allocate(size_t bytes) {
    end_ = end_ + bytes > log_bytes ? bytes : end_ + bytes;
    return static_cast<off_t>(end_ - bytes);
  }

  const int file;

private:
  size_t end_ = 0;
};

void run_voter(int leader, circular_log log) {
  static record batch;
  for (size_t received = 0;;) {
    auto count = ::read(leader, batch.begin() + received, sizeof batch - received);
    if (count <= 0)
      return;
    received += static_cast<size_t>(count);
    if (received < sizeof batch.size || received < batch.size)
      continue;
    auto bytes = batch.padded_size();
    require(::pwrite(log.file, &batch, bytes, log.allocate(bytes)) == static_cast<ssize_t>(bytes), "write");
    send_all(leader, "v");
    received = 0;
  }
}

void run_third(int leader) {
  static char bytes[max_batch_bytes];
  while (::read(leader, bytes, sizeof bytes) > 0) {
  }
}

/// Counts the complete commands in a stream of RESP arrays.
class command_counter {
public:
  size_t feed(std::string_view bytes) {
    size_t commands = 0;
    while (!bytes.empty()) {
      auto used = skipped_bytes_ > 0 ? std::min(skipped_bytes_, bytes.size()) : 1;
      if (skipped_bytes_ > 0)
        commands += (skipped_bytes_ -= used) == 0 && --missing_words_ == 0;
      else if (bytes[0] >= '0' && bytes[0] <= '9')
        number_ = 10 * number_ + static_cast<size_t>(bytes[0] - '0');
      else if (bytes[0] == '\n' && missing_words_ == 0)
        missing_words_ = std::exchange(number_, 0);
      else if (bytes[0] == '\n')
        skipped_bytes_ = std::exchange(number_, 0) + 2;
      bytes.remove_prefix(used);
    }
    return commands;
  }

private:
  size_t number_ = 0, missing_words_ = 0, skipped_bytes_ = 0;
};

class leader {
public:
  leader(int listener, int voter, int third, circular_log log) : listener_{listener}, voter_{voter}, third_{third}, log_{log} {
    require((errno = -io_uring_queue_init(1, &ring_, 0)) == 0, "io_uring");
    for (auto descriptor : {listener, voter, ring_.ring_fd})
      watch(descriptor);
  }

  [[noreturn]] void run() {
    for (epoll_event ready[512];;) {
      for (auto& event : std::span{ready}.first(std::max(0, ::epoll_wait(poller_, ready, std::size(ready), -1))))
        on_readable(event.data.fd);
      if (missing_syncs_ > 0)
        continue;
      auto durable = std::exchange(syncing_.clients, {});
      if (!collecting_.clients.empty())
        start_batch(); // The disks work while the replies are sent.
      for (auto [client, commands] : durable)
        reply(client, commands);
    }
  }

private:
  struct batch {
    record* bytes = new record;
    std::vector<std::pair<int, size_t>> clients; // with their numbers of commands
  };

  void watch(int descriptor) {
    epoll_event event{EPOLLIN, {.fd = descriptor}};
    require(::epoll_ctl(poller_, EPOLL_CTL_ADD, descriptor, &event) == 0, "epoll");
  }

  void on_readable(int descriptor) {
    if (descriptor == listener_) {
      watch(without_delay(::accept(listener_, nullptr, nullptr)));
    } else if (char vote; descriptor == voter_) {
      require(::read(voter_, &vote, 1) == 1, "vote");
      --missing_syncs_;
    } else if (descriptor != ring_.ring_fd) {
      read_client(descriptor);
    } else if (io_uring_cqe* done; io_uring_peek_cqe(&ring_, &done) == 0) {
      require(done->res == static_cast<int>(syncing_.bytes->padded_size()), "write");
      io_uring_cqe_seen(&ring_, done);
      --missing_syncs_;
    }
  }

  void read_client(int client) {
    auto& into = *collecting_.bytes;
    require(into.size + read_bytes <= max_batch_bytes, "the clients have too much in flight");
    auto count = ::read(client, into.begin() + into.size, read_bytes);
    if (count <= 0) {
      counters_.erase(client);
      return require(::close(client) == 0, "close");
    }
    collecting_.clients.emplace_back(client, counters_[client].feed({into.begin() + into.size, static_cast<size_t>(count)}));
    into.size += static_cast<size_t>(count);
  }

  void start_batch() {
    std::swap(collecting_, syncing_);
    collecting_.bytes->size = sizeof(record::size);
    auto& next = *syncing_.bytes;
    std::string_view bytes{next.begin(), next.size};
    send_all(voter_, bytes);
    io_uring_prep_write(io_uring_get_sqe(&ring_), log_.file, &next, next.padded_size(), log_.allocate(next.padded_size()));
    require(io_uring_submit(&ring_) == 1, "io_uring");
    missing_syncs_ = 2;
    if (deferred_.empty() && bytes.size() >= deferred_bytes)
      send_all(third_, bytes);
    else if (deferred_.append(bytes).size() >= deferred_bytes)
      send_all(third_, std::exchange(deferred_, {}));
  }

  static void reply(int client, size_t commands) {
    std::string replies;
    for (; commands > 0; --commands)
      replies += "+OK\r\n";
    if (!replies.empty())
      ::send(client, replies.data(), replies.size(), MSG_NOSIGNAL); // The client may have left.
  }

  int listener_, voter_, third_;
  circular_log log_;
  int poller_ = ::epoll_create1(0);
  io_uring ring_{};
  std::unordered_map<int, command_counter> counters_;
  batch collecting_, syncing_;
  int missing_syncs_ = 0;
  std::string deferred_;
};

/// Listens on loopback. The port 0 selects a free one.
int listen_at(uint16_t port) {
  sockaddr_in address{AF_INET, htons(port), {htonl(INADDR_LOOPBACK)}, {}};
  auto listener = ::socket(AF_INET, SOCK_STREAM, 0);
  require(::bind(listener, reinterpret_cast<sockaddr*>(&address), sizeof address) == 0 && ::listen(listener, SOMAXCONN) == 0,
          "listen");
  return listener;
}

/// Runs `role` in a new process, with one end of a TCP connection. Returns the other end.
int start_follower(auto role) {
  auto listener = listen_at(0);
  if (::fork() != 0)
    return without_delay(::accept(listener, nullptr, nullptr));
  sockaddr address;
  socklen_t size = sizeof address;
  auto link = without_delay(::socket(AF_INET, SOCK_STREAM, 0));
  require(::getsockname(listener, &address, &size) == 0 && ::connect(link, &address, size) == 0, "connect");
  role(link);
  std::exit(0);
}

} // namespace

int main(int argc, char** argv) {
  if (argc != 3) {
    std::fputs("usage: write-limit PORT DIRECTORY\n", stderr);
    return 2;
  }
  circular_log own{argv[2] + std::string{"/leader.wal"}}, of_voter{argv[2] + std::string{"/voter.wal"}};
  auto voter = start_follower([&](int link) { run_voter(link, of_voter); });
  auto third = start_follower(run_third);
  leader{listen_at(static_cast<uint16_t>(std::atoi(argv[1]))), voter, third, own}.run();
}
