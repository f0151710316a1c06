// Which GPUs a process sees. A GPU keeps its physical number and its UUID. Its index among the
// machine's GPUs shifts if an earlier one is lost, and CUDA_VISIBLE_DEVICES selects by that index.
#pragma once

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <string>
#include <vector>

namespace fake_cuda {

constexpr int kMostGpus = 16;

inline long setting(const char* name) {
  const char* value = std::getenv(name);
  return value ? std::atol(value) : 0;
}

inline void write_uuid(int gpu, char* bytes) {
  std::memset(bytes, 0xfa, 16);
  bytes[0] = static_cast<char>(gpu);
}

inline std::string uuid_text(int gpu) {
  return std::string("GPU-0") + "0123456789abcdef"[gpu] + "fafafa-fafa-fafa-fafa-fafafafafafa";
}

inline std::vector<int> present_gpus() {
  std::vector<int> gpus;
  for (int gpu = 0; gpu < std::min<long>(setting("FAKE_CUDA_DEVICES"), kMostGpus); ++gpu) {
    gpus.push_back(gpu);
  }
  const char* path = std::getenv("FAKE_CUDA_LOST");
  if (std::FILE* file = path ? std::fopen(path, "r") : nullptr) {
    for (int lost = 0; std::fscanf(file, "%d", &lost) == 1;) std::erase(gpus, lost);
    std::fclose(file);
  }
  return gpus;
}

// `name` is an index, or the beginning of a UUID. Returns -1 if there is no such GPU.
inline int find_gpu(const std::vector<int>& present, const std::string& name) {
  for (size_t index = 0; index < present.size(); ++index) {
    const bool is_uuid = name.starts_with("GPU-") && uuid_text(present[index]).starts_with(name);
    if (is_uuid || name == std::to_string(index)) return present[index];
  }
  return -1;
}

// As in CUDA, the list ends before its first invalid entry.
inline std::vector<int> visible_gpus() {
  const std::vector<int> present = present_gpus();
  const char* list = std::getenv("CUDA_VISIBLE_DEVICES");
  if (!list) return present;
  std::vector<int> visible;
  while (*list) {
    const size_t length = std::strcspn(list, ",");
    const int gpu = find_gpu(present, {list, length});
    if (gpu < 0) break;
    visible.push_back(gpu);
    list += length + (list[length] == ',');
  }
  return visible;
}

}  // namespace fake_cuda
