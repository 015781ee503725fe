import type { Delivery, Parking } from "./open-deliveries.ts";

/**
 * The parkings of some deliveries, by their positions in an array. A snapshot stores them beside that array, where
 * releases up to 0.5 skip them. Those would keep a member of a delivery even after its lease had been adopted.
 */
export type SavedParkings = readonly (readonly [position: number, parking: Parking])[];

const withoutParking = ({ parking: _, ...delivery }: Delivery): Delivery => delivery;

export const withoutParkings = (deliveries: readonly Delivery[]): readonly Delivery[] =>
  deliveries.map((delivery) => (delivery.parking === undefined ? delivery : withoutParking(delivery)));

/** @returns undefined if no delivery is parked. */
export function parkingsOf(deliveries: readonly Delivery[]): SavedParkings | undefined {
  const saved: [number, Parking][] = [];
  for (const [at, { parking }] of deliveries.entries()) if (parking !== undefined) saved.push([at, parking]);
  return saved.length === 0 ? undefined : saved;
}

export function withParkings(deliveries: readonly Delivery[], saved?: SavedParkings): readonly Delivery[] {
  if (saved === undefined) return deliveries;
  const parkings = new Map(saved);
  return deliveries.map((delivery, at) => {
    const parking = parkings.get(at);
    return parking === undefined ? delivery : { ...delivery, parking };
  });
}
