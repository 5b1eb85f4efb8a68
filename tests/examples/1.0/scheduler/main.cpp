// scheduler: a program that embeds a node with roles of its own.
#include "roles.hpp"

#include <csignal>
#include <iostream>

int main(int argc, char** argv) try {
  auto options = synod::node_options::parse(argc, argv);
  // The node's threads inherit the mask, so only `sigwait` gets these signals.
  sigset_t stops;
  sigemptyset(&stops);
  sigaddset(&stops, SIGTERM);
  sigaddset(&stops, SIGINT);
  pthread_sigmask(SIG_BLOCK, &stops, nullptr);

  synod::node node{jobs::all_roles(), jobs::machine, options};
  std::cout << "ready node=" << node.name() << std::endl;
  int received = 0;
  sigwait(&stops, &received);
  return 0; // The destructor releases the singleton.
} catch (const synod::start_error& why) {
  std::cerr << "error: " << why.what() << std::endl;
  return why.is_bad_input() ? 2 : 1;
}
