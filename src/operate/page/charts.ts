import type UPlot from "uplot";
import type { Chart } from "./api.ts";
import { element } from "./dom.ts";
import { clockText } from "./time.ts";

declare const uPlot: typeof UPlot;

const height = 112;
const spanSecondsMin = 30;
const compact = new Intl.NumberFormat("en-US", { notation: "compact", maximumSignificantDigits: 3 });
const colour = (name: string): string => getComputedStyle(document.documentElement).getPropertyValue(name);
const axis: UPlot.Axis = {
  font: "10px system-ui, sans-serif",
  stroke: () => colour("--muted"),
  grid: { stroke: () => colour("--line"), width: 1 },
  ticks: { show: false },
};

/** A small chart with its latest value, or the value under the pointer. */
class ChartView {
  readonly node: HTMLElement;
  private readonly value = element("strong", "");
  private readonly note = element("span", "muted");
  private readonly plot: UPlot;
  private readonly unit: string;

  constructor({ title, unit }: Chart) {
    const area = element("div", "plot");
    this.unit = unit === "ms" ? " ms" : unit;
    this.node = element(
      "figure",
      "card chart",
      element("figcaption", "", title),
      element("p", "", this.value, this.note),
      area,
    );
    const line = unit === "ms" ? "--latency" : "--accent";
    const options: UPlot.Options = {
      width: 0,
      height,
      padding: [8, 24, 0, 0],
      legend: { show: false },
      axes: [
        {
          ...axis,
          size: 22,
          space: 64,
          incrs: [10, 15, 30, 60, 120, 300],
          values: (_, ticks) => ticks.map((seconds) => clockText(seconds * 1_000)),
        },
        { ...axis, size: 40, space: 24, values: (_, ticks) => ticks.map((tick) => compact.format(tick)) },
      ],
      cursor: { y: false, drag: { x: false }, sync: { key: "console" } },
      scales: {
        x: { time: false, range: (_, min, max) => [Math.min(min, max - spanSecondsMin), max] },
        y: { range: (_, __, max) => [0, max || 1] },
      },
      series: [
        {},
        { stroke: () => colour(line), fill: () => `${colour(line)}22`, width: 1.5, points: { show: false } },
      ],
      hooks: { setCursor: [() => this.showValue()] },
    };
    this.plot = new uPlot(options, [[], []], area);
    new ResizeObserver(() => this.plot.setSize({ width: area.clientWidth, height })).observe(area);
  }

  show(times: readonly number[], { values }: Chart): void {
    this.plot.setData([times.map((ms) => ms / 1_000), [...values]]);
    this.showValue();
  }

  private showValue(): void {
    // The library calls this before its constructor has returned.
    const [times = [], values = []] = this.plot?.data ?? [];
    const pointed = this.plot?.cursor.idx ?? undefined;
    const text = (value: number | null | undefined): string =>
      value === null || value === undefined ? "–" : `${compact.format(value)}${this.unit}`;
    const peak = Math.max(0, ...Array.from(values, (one) => one ?? 0));
    this.value.textContent = text(values[pointed ?? values.length - 1]);
    if (pointed !== undefined) this.note.textContent = clockText((times[pointed] ?? 0) * 1_000);
    else this.note.textContent = peak > 0 ? `peak ${text(peak)}` : "idle";
  }
}

export class Charts {
  readonly node: HTMLElement = element("section", "charts");
  private readonly views = new Map<string, ChartView>();

  show(times: readonly number[], charts: readonly Chart[]): void {
    for (const chart of charts) {
      const view = this.views.get(chart.title) ?? new ChartView(chart);
      this.views.set(chart.title, view);
      view.show(times, chart);
    }
    if (this.node.children.length !== charts.length)
      this.node.replaceChildren(...charts.flatMap(({ title }) => this.views.get(title)?.node ?? []));
  }
}
