// bank-node, bank-dev and bank-ctl: synod-node, synod-dev and synod-ctl that know the bank and its roles.
#include "auditor.hpp"
#include "bank.hpp"
#include "offices.hpp"
#include "payer.hpp"

#include <synod/actors/control/run_control.hpp>
#include <synod/actors/library/embedding/run.hpp>
#include <synod/actors/page/with_page.hpp>
#include <synod/actors/redis/with_gateway.hpp>

#include <string_view>

int main(int argc, char** argv) {
  auto known = synod::with_page(synod::with_gateway());
  known.add(bank::bank_machine());
  known.add(bank::auditor_role());
  bank::add_offices(known);
  known.add(bank::payer_role());
  if (std::string_view{argv[0]}.ends_with("bank-ctl"))
    synod::run_control(known, argc, argv);
  auto dev = std::string_view{argv[0]}.ends_with("bank-dev");
  return dev ? synod::run_dev(known, argc, argv) : synod::run_node(known, argc, argv);
}
