import { groupIdFields } from "../protocol/addressee.ts";
import { requests, responseCodes } from "../protocol/codes.ts";
import { looseJsonIn } from "../protocol/loose-json.ts";
import type { Fields, RemotingCommand } from "../protocol/remoting.ts";

export interface ListedGroup {
  readonly brokerName: string;
  readonly brokerAddrs: { readonly [id: string]: string };
}

interface Listing {
  readonly brokerDatas?: readonly (Partial<ListedGroup> | null)[];
  readonly brokerAddrTable?: { readonly [name: string]: Partial<ListedGroup> | null };
}

const addressesMax = 20_000;

const isLookup = (code: number): boolean =>
  code === requests.getRouteOfTopic || code === requests.getClusterInfo;

/** The header fields that make every other group refuse a request. */
export function addressedTo(name: string, groupId: string | undefined): Fields {
  return { bname: name, [groupIdFields.id]: groupId ?? "" };
}

/** Remembers which group the name servers last listed at each address, so that requests to it name that group. */
export class Addressees {
  private readonly byAddress = new Map<string, Fields>();

  /** The fields to send. A caller that keeps routes of its own names the group itself. */
  complete(address: string, code: number, fields: Fields): Fields {
    if (isLookup(code)) return { ...fields, [groupIdFields.wanted]: "true" };
    return fields["bname"] === undefined ? { ...this.byAddress.get(address), ...fields } : fields;
  }

  learn(requestCode: number, { code, fields, body }: RemotingCommand): void {
    if (!isLookup(requestCode) || code !== responseCodes.success) return;
    if (this.byAddress.size > addressesMax) this.byAddress.clear();
    const listing = listingOf(body);
    for (const group of Object.values(listing?.brokerDatas ?? listing?.brokerAddrTable ?? [])) {
      if (typeof group?.brokerName !== "string") continue;
      const addressee = addressedTo(group.brokerName, fields[groupIdFields.prefix + group.brokerName]);
      for (const address of Object.values(group.brokerAddrs ?? {})) this.byAddress.set(address, addressee);
    }
  }
}

function listingOf(body: Uint8Array): Listing | undefined {
  try {
    return looseJsonIn<Listing | undefined>(body);
  } catch {
    // The caller parses the response too, and reports that it is malformed.
    return undefined;
  }
}
