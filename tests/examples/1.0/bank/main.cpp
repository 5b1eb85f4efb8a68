// bank-node, bank-dev and bank-ctl: synod-node, synod-dev and synod-ctl that know the bank and its roles.
#include "bank.hpp"

#include <synod/control.hpp>
#include <synod/gateway.hpp>
#include <synod/web_ui.hpp>

#include <string_view>

int main(int argc, char** argv) {
  auto known = synod::with_web_ui(synod::with_gateway());
  bank::add_machine(known);
  bank::add_auditor(known);
  bank::add_offices(known);
  bank::add_payer(known);
  if (std::string_view{argv[0]}.ends_with("bank-ctl"))
    synod::run_control(known, argc, argv);
  auto dev = std::string_view{argv[0]}.ends_with("bank-dev");
  return dev ? synod::run_dev(known, argc, argv) : synod::run_node(known, argc, argv);
}
