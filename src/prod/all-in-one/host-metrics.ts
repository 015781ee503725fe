import { type Audience, metricsFor } from "../runtime/metrics/audience.ts";
import { MetricRegistry } from "../runtime/metrics/metric-registry.ts";
import type { ProcessMetrics } from "../runtime/metrics/process-metrics.ts";

type Collected = Awaited<ReturnType<MetricRegistry["getMetricsAsJSON"]>>[number];
type Registered = Parameters<MetricRegistry["registerMetric"]>[0];

const isOfProcess = (name: string): boolean => /^(process_|quorumlog_(build_info|event_loop_))/.test(name);

/** One page with the metrics of the process, and those of each server under the label `server`. */
export async function mergedMetrics(
  own: ProcessMetrics,
  servers: ReadonlyMap<string, ProcessMetrics>,
  audience: Audience,
): Promise<string> {
  const merged = new Map<string, Collected>();
  for (const metric of await own.registry.getMetricsAsJSON())
    if (isOfProcess(metric.name)) merged.set(metric.name, metric);
  for (const [server, { registry }] of servers)
    for (const registered of registry.getMetricsAsArray()) {
      if (isOfProcess(registered.name)) continue;
      const metric = await (registered as unknown as { get(): Promise<Collected> }).get();
      const { values } = merged.getOrInsert(metric.name, { ...metric, values: [] });
      for (const value of metric.values) values.push({ ...value, labels: { ...value.labels, server } });
    }
  const page = new MetricRegistry();
  for (const [name, metric] of merged)
    page.registerMetric({ name, get: () => metric } as unknown as Registered);
  return await metricsFor(audience, page).metrics();
}
