// `Math` with the bits of V8. Its ieee754.cc is fdlibm with changes that show in results, so no other copy of fdlibm would do.
// corrections.sh fetches that file and takes its includes and namespaces away. Here is what it needs of V8 and of the C++ library.
#include <math.h>
#include <stdint.h>

#define V8_INLINE inline
#define V8_WARN_UNUSED_RESULT

namespace base {
template <class To, class From> To bit_cast(From from) { return __builtin_bit_cast(To, from); }
inline double Divide(double a, double b) { return a / b; }
}

template <class Signed> Signed NegateWithWraparound(Signed a) { return -uint32_t(a); }
inline int32_t SubWithWraparound(int32_t a, int32_t b) { return uint32_t(a) - uint32_t(b); }

namespace std {
template <class> struct numeric_limits {
    static double infinity() { return INFINITY; }
    static double quiet_NaN() { return NAN; }
    // The engine keeps other values in the bits of a NaN, and has one NaN for numbers.
    static double signaling_NaN() { return NAN; }
};
}

// Compiled code calls these directly.
extern "C" {
__attribute__((export_name("compiled_sin"))) double sin(double);
__attribute__((export_name("compiled_cos"))) double cos(double);
__attribute__((export_name("compiled_atan2"), flatten)) double atan2(double, double);
}

#define pow general_pow
#include "ieee754.cc"
#undef pow

// `2 ** n` is common, and V8's long way gives the exact power too.
double pow(double x, double exponent) {
    if (x == 2 && fabs(exponent) <= 1022 && exponent == int(exponent)) return base::bit_cast<double>(uint64_t(int(exponent) + 1023) << 52);
    return general_pow(x, exponent);
}

// V8 has no C++ for `Math.hypot`. It divides by the largest number, and adds the squares by Kahan's summation.
extern "C" double rookery_hypot(const double *numbers, int len) {
    double largest = 0, sum = 0, excess = 0;
    bool has_nan = false;
    for (int i = 0; i < len; i++) {
        has_nan |= numbers[i] != numbers[i];
        if (fabs(numbers[i]) > largest) largest = fabs(numbers[i]);
    }
    if (largest == INFINITY) return largest;
    if (has_nan) return NAN;
    if (largest == 0) return 0;
    for (int i = 0; i < len; i++) {
        double part = numbers[i] / largest, square = part * part - excess, next = sum + square;
        excess = (next - sum) - square;
        sum = next;
    }
    return sqrt(sum) * largest;
}
