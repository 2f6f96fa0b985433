// Optimised strings for programs that are not optimised: tests, and builds with a sanitizer.
//
// In C++20 each program has its own copy of std::string's functions, and the libraries that it
// loads, RocksDB among them, call that copy too. The linker takes the first one that it is given.
#include <string>
#include <string_view>

template class std::basic_string<char>;
template class std::basic_string_view<char>;
template std::string::basic_string(const char*, const std::allocator<char>&);
