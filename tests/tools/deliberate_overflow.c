// SPDX-License-Identifier: Apache-2.0
//
// The negative control of UBSan: the report must name the line of the overflow.
#include <limits.h>

int main(void)
{
    volatile int largest = INT_MAX;

    largest = largest + 1;
    return 0;
}
