// Reproducible versions of log, exp and the normal quantile, built only from +, -, *, / and sqrt.
//
// IEEE 754 prescribes the exact result of the basic arithmetic operations and of sqrt, and the
// build disables fused multiply-add. The functions in this file therefore give the same bits with
// every compiler and optimisation level. In contrast, `std::log` and `std::exp` differ in the last
// bit between C libraries, which is enough to change the time of a simulated event.
#pragma once

namespace electionlab::exact {

/// The natural logarithm of a positive finite number, with a relative error below 1e-14.
double log(double x);

/// e to the power x for |x| <= 700, with a relative error below 1e-14.
double exp(double x);

/// The inverse of the standard normal distribution function, for 0 < p < 1. It uses Acklam's
/// rational approximation, whose relative error is below 1.2e-9.
double normal_quantile(double p);

}  // namespace electionlab::exact
