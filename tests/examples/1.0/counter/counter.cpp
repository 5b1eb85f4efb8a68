#include <synod/synod.hpp>
#include <iostream>

struct add { int64_t amount; };
struct value {};
struct counter {
  int64_t total = 0;
  int64_t apply(const add& x) { return total += x.amount; }
  int64_t query(const value&) const { return total; }
};

int main(int argc, char** argv) {
  auto machine = synod::machine<counter>("counter").command<add>("add").command<value>("value");
  synod::node node{machine, synod::node_options::parse(argc, argv)};
  auto client = node.client();
  std::cout << "value " << client.call(value{}, synod::no_timeout).get() << std::endl;
  for (int64_t amount; std::cin >> amount;)
    std::cout << client.call(add{amount}).get() << std::endl;
  node.wait();
}
