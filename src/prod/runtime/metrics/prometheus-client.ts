// The three classes of the Prometheus client that we use. Its main module also loads the OpenTelemetry API, `node:cluster`
// and about 60 other modules. These paths are not public, so its version is pinned.
import type * as library from "@prometheus-io/client";
// @ts-expect-error: the library has types only for its main module.
import counter from "@prometheus-io/client/lib/counter.js";
// @ts-expect-error: as above.
import gauge from "@prometheus-io/client/lib/gauge.js";
// @ts-expect-error: as above.
import registry from "@prometheus-io/client/lib/registry.js";

export const Counter: typeof library.Counter = counter;
export const Gauge: typeof library.Gauge = gauge;
export const Registry: typeof library.Registry = registry;
