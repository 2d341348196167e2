// Computes the suspicion level phi of the phi accrual failure detector. Phi measures how unlikely a
// peer's current silence is, assuming that the gaps between heartbeats are normally distributed.
//
// Source: N. Hayashibara, X. Defago, R. Yared, T. Katayama, "The phi Accrual Failure Detector",
// SRDS 2004, section 4: phi(t) = -log10 P(a gap is longer than t).
//
// We avoid the C library's `erfc`, because its last bits differ between platforms. These functions
// use only basic arithmetic and sqrt (see core/exact_math.h), so they give the same bits
// everywhere. Akka instead approximates the normal distribution with a logistic curve, which is
// cheaper but inaccurate in the tail.
#pragma once

namespace electionlab {

/// Returns -log10 P(Z > z) for a standard normal Z. The relative error is below 1e-12 for any
/// finite z.
double phi_of_deviations(double z);

/// The inverse of `phi_of_deviations` for 0 < phi <= 1e6, with an error below 1e-9.
double deviations_of_phi(double phi);

}  // namespace electionlab
