/** The collection of dynamesh's page and of its server. */
import type * as Dynamesh from '../../../src/entry/public.ts'
import type { Item } from './workload.ts'

export const cluster = 'bench'

type DataTypes = Pick<typeof Dynamesh, 'flag' | 'number' | 'record' | 'text'>

/** The data types must be of the same commit as the peer. */
export function itemsOf(
  peer: Dynamesh.Peer,
  { flag, number, record, text }: DataTypes
): Dynamesh.Collection<Item> {
  const of = record({ title: text(), note: text(), amount: number(), done: flag() })
  return peer.collection('items', { of })
}
