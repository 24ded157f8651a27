/** Shows that both kinds of assertion can fail. This program must not compile. */

import { expectTypeOf } from "vitest";

expectTypeOf(1).toEqualTypeOf<string>();
// @ts-expect-error The next line has no error.
Math.abs(1);
