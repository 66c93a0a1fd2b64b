// SPDX-License-Identifier: Apache-2.0
#include "runtime/schema/narrow_float.h"

#include <float.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "runtime/base/number.h"

double narrow_float_shortest(double f)
{
    char text[NUMBER_TEXT_SIZE];

    for (int digits = 1; isfinite((float)f) && digits <= FLT_DECIMAL_DIG; digits++) {
        (void)snprintf(text, sizeof text, "%.*g", digits, f);

        double shown = strtod(text, NULL);
        if ((float)shown == (float)f)
            return shown;
    }
    return f;
}
