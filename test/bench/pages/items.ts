/** The collection of dynamesh's page and of its server. */
import type { Collection, Peer } from '../../../src/entry/public.ts'
import { flag, number, record, text } from '../../../src/entry/public.ts'
import type { Item } from './workload.ts'

export const cluster = 'bench'

export function itemsOf(peer: Peer): Collection<Item> {
  const of = record({ title: text(), note: text(), amount: number(), done: flag() })
  return peer.collection('items', { of })
}
