// Compiles fmt's out-of-line functions into the SDK, because Debian has no static fmt library.
#include <locale>

#include <fmt/format-inl.h>

namespace fmt {

// The templates that fmt's other headers only declare.
using namespace detail;
#if FMT_VERSION < 120000
template locale_ref::locale_ref(const std::locale&);
#endif
template std::locale locale_ref::get<std::locale>() const;
template thousands_sep_result<char> detail::thousands_sep_impl<char>(locale_ref);
template char detail::decimal_point_impl<char>(locale_ref);
template dragonbox::decimal_fp<float> detail::dragonbox::to_decimal(float) noexcept;
template dragonbox::decimal_fp<double> detail::dragonbox::to_decimal(double) noexcept;
#if FMT_VERSION >= 100000 && FMT_VERSION < 110100
template void detail::vformat_to(buffer<char>&, string_view, vformat_args<>::type, locale_ref);
#endif

}  // namespace fmt
