/**
 * Finds the *forwarding addresses* of an entry. A move leaves such a key at its source, which says
 * where the entry went (`dynamo/core/move-traces.ts`). An address has none of the entry's content.
 * But it has the entry's id, which can be personal data, such as a name.
 */
import type { EntryPath } from '../../dynamo/core/move-traces.ts'
import { addressListOf, isAddressList, placesIn } from '../../dynamo/core/forwarding-address.ts'
import type { Peer } from '../../store/api/peer.ts'
import type { RangeEntry } from '../../store/api/requests.ts'
import { textOf, utf8 } from '../../store/support/text.ts'
import { majorityOf } from '../agree/paxos.ts'
import type { NamesUnder } from '../members/erasing.ts'

interface Address extends Pick<RangeEntry, 'key' | 'context'> {
  /** The place that the entry has left. */
  readonly source: EntryPath
  /** The list and id of this address, as JSON. */
  readonly name: string
  /** For each place that this address points to, the `name` that an address there would have. */
  readonly next: readonly string[]
}

const nameOf = ([list, id]: EntryPath): string => JSON.stringify([addressListOf(list), id])

/**
 * Returns the address at `path`, and each address that leads there, directly or through others. A
 * job that has moved from "new" to "open" and on to "done" has left two. An address in another
 * collection is not searched for, and stays until it expires.
 */
export async function addressesLeadingTo(
  namesUnder: NamesUnder,
  peer: Peer,
  path: EntryPath
): Promise<readonly Address[]> {
  const addresses = await addressesNear(namesUnder, peer, path[0])
  // This follows the addresses backwards from `path`. Iterating a `Set` also visits the names that
  // are added meanwhile, so the outer loop reaches the start of each chain of moves.
  const erased = new Set([nameOf(path)])
  for (const place of erased)
    for (const { name, next } of addresses) if (next.includes(place)) erased.add(name)
  return addresses.filter(({ name }) => erased.has(name))
}

/**
 * Reads the addresses in the collection of `list` that belong to the same team or user. That owner
 * is the list's first scope: for `jobs:firm:done`, the lists under `jobs:firm` are searched.
 */
async function addressesNear(
  namesUnder: NamesUnder,
  peer: Peer,
  list: string
): Promise<readonly Address[]> {
  const [scope = list] = /^[^:]*(?::(?:\\.|[^:])*)?/s.exec(list) ?? []
  const addresses: Address[] = []
  for await (const bytes of namesUnder(peer, 'lists', utf8(scope), new AbortController().signal)) {
    const addressList = textOf(bytes) ?? ''
    if (!isAddressList(addressList)) continue
    let from: Uint8Array | undefined
    do {
      const page = await peer.range(addressList, { ...majorityOf(peer).read, from })
      for (const { key, context, itemText, siblings } of page.entries) {
        const name = JSON.stringify([addressList, itemText])
        const source = [addressList.slice(0, -addressListOf('').length), itemText ?? ''] as const
        addresses.push({ key, context, source, name, next: placesIn(siblings).map(nameOf) })
      }
      from = page.next
    } while (from !== undefined)
  }
  return addresses
}
