import { MetricRegistry } from "./metric-registry.ts";

/** Who asks for the metrics. A `reader` could also list the topics and consumer groups; `anyone` could not. */
export type Audience = "reader" | "anyone";

type Registered = Parameters<MetricRegistry["registerMetric"]>[0];

interface Sample {
  readonly value: number;
  readonly labels: { readonly [label: string]: string | number };
  /** Distinguishes the parts of a histogram. */
  readonly metricName?: string;
}

interface Collector {
  get(): Promise<{ readonly values: readonly Sample[] }>;
}

/** The labels whose values users have chosen. */
const nameLabels: readonly string[] = ["topic", "consumer_group"];

/** The metrics that an audience may see. `anyone` gets totals over all names, so that alerts still fire. */
export function metricsFor(audience: Audience, registry: MetricRegistry): MetricRegistry {
  if (audience === "reader") return registry;
  const view = new MetricRegistry();
  for (const metric of registry.getMetricsAsArray()) {
    const get = async (): Promise<object> => {
      const collected = await (metric as unknown as Collector).get();
      return { ...collected, values: sumOverNames(collected.values) };
    };
    view.registerMetric({ name: metric.name, get } as unknown as Registered);
  }
  return view;
}

function sumOverNames(samples: readonly Sample[]): readonly Sample[] {
  const totals = new Map<string, Sample>();
  for (const sample of samples) {
    const labels = Object.entries(sample.labels).filter(([label]) => !nameLabels.includes(label));
    const key = JSON.stringify([sample.metricName, labels]);
    const value = (totals.get(key)?.value ?? 0) + sample.value;
    totals.set(key, { ...sample, labels: Object.fromEntries(labels), value });
  }
  return [...totals.values()];
}
