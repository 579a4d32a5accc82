// The fuzzer. libFuzzer provides main(), and ignores the arguments that start with two dashes.
//
//    fuzzer --list                             prints the names of the targets
//    fuzzer --target=NAME --seeds=DIRECTORY    writes the target's seeds
//    fuzzer --target=NAME [ARGUMENT...]        runs libFuzzer with these arguments
#include <cstdint>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iostream>

#include "tests/fuzz/target.h"

namespace {

const vow::fuzz::Target* selected = nullptr;

void write_seeds(const std::filesystem::path& directory) {
  std::filesystem::create_directories(directory);
  std::size_t number = 0;
  for (const std::string& seed : selected->seeds())
    std::ofstream(directory / ("seed-" + std::to_string(++number)), std::ios::binary) << seed;
}

}  // namespace

extern "C" int LLVMFuzzerInitialize(int* argc, char*** argv) {
  std::string_view seed_directory;
  for (const std::string_view argument : std::span(*argv, static_cast<std::size_t>(*argc))) {
    for (const vow::fuzz::Target& target : vow::fuzz::targets) {
      if (argument == "--list") std::cout << target.name << '\n';
      if (argument == "--target=" + std::string(target.name)) selected = &target;
    }
    if (argument == "--list") std::exit(0);
    if (argument.starts_with("--seeds=")) seed_directory = argument.substr(argument.find('=') + 1);
  }
  if (selected == nullptr) {
    std::cerr << "fuzzer: expected --target=NAME; --list prints the names\n";
    std::exit(2);
  }
  if (seed_directory.empty()) return 0;
  write_seeds(seed_directory);
  std::exit(0);
}

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  selected->run({reinterpret_cast<const char*>(data), size});
  return 0;
}
