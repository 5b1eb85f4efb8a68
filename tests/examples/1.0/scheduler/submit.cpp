// submit: schedules a job from a process that is no member, and follows the job until it has finished.
#include "jobs.hpp"

#include <iostream>

int main(int argc, char** argv) try {
  if (argc != 4) {
    std::cerr << "usage: submit CLUSTER-FILE NAME DELAY-MS" << std::endl;
    return 2;
  }
  auto client = synod::connect(argv[1], jobs::machine);
  auto changes = client.subscribe<jobs::changed>();
  auto id = client.call(jobs::schedule{argv[2], std::chrono::milliseconds{std::stoll(argv[3])}}).get();
  for (auto& batch : changes)
    for (auto& [change, position] : batch)
      if (change.subject.id == id) {
        std::cout << "job " << id << " is " << change.event << std::endl;
        if (change.event == "finished")
          return 0;
      }
  return 1;
} catch (const std::exception& why) {
  std::cerr << "error: " << why.what() << std::endl;
  return 1;
}
