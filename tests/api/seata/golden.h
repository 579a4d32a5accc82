// Frames and a signature that Seata's Java client encoded.
#pragma once

#include <fstream>
#include <stdexcept>
#include <string>

namespace vow::seata {

inline std::string golden(const std::string& name) {
  std::ifstream file("tests/server/seata/golden_frames.txt");
  for (std::string key, hex; file >> key >> hex;) {
    if (key != name) continue;
    std::string bytes;
    for (std::size_t i = 0; i < hex.size(); i += 2)
      bytes += static_cast<char>(std::stoi(hex.substr(i, 2), nullptr, 16));
    return bytes;
  }
  throw std::runtime_error("no golden frame " + name);
}

}  // namespace vow::seata
