/**
 * The rows, markers and annotations that 0.11.0 has added. `additions-samples.ts` writes them, and
 * `additions.test.ts` opens them. This file has what the two share.
 */
import { checkedRules } from '../../../src/app/model/rules.ts'
import { rememberFields, type EarlierFields } from '../../../src/app/validation/earlier-fields.ts'
import { counter, createPeer, json, map, record, text } from '../../../src/entry/nodejs.ts'
import type { DataType, Peer, PeerOptions } from '../../../src/entry/nodejs.ts'
import { defineModel } from '../../../src/entry/teams.ts'
import { PublicPeer } from '../../../src/store/peer/peer.ts'
import type { EpochRange } from '../../../src/store/peer/service/own-epochs.ts'
import type { SavedGroup } from './group-samples.ts'
import { clientOptions, everyGrant, ticketOf } from './team.ts'

/** The file `additions.json`: what was stored in the folders of `additions.tar.gz`. */
export interface Additions {
  /** The traces of a move last 90 days from this time. */
  readonly savedAtMs: number
  readonly group: SavedGroup['options']
  readonly peerIds: Readonly<Record<'ada' | 'ben', string>>
  /** The times at which Ada and Ben have renamed one task. */
  readonly renamedAt: readonly (number | undefined)[]
  /** The epochs of the storage that was merged into the folder `merged`. */
  readonly mergedEpochs: readonly EpochRange[]
  /** The authority of the folders `server` and `client`. It is made for them, and guards nothing. */
  readonly key: string
}

export const codeExpiresAt: number = Date.UTC(2200, 0, 1)

const task = record({ title: text(), hours: counter() })
export const tasksOf = (peer: Peer) => peer.collection('tasks', { of: task })
/** Only the stamps inside a map need the annotation that lists the writers. */
export const roomsOf = (peer: Peer) => peer.collection('rooms', { of: map(text()) })
export const customersOf = (peer: Peer) => peer.collection('customers', { of: text() })
export const tagsOf = (peer: Peer) =>
  peer.collection('tags', {
    codec: json<readonly string[]>(),
    merge: lists => [...new Set(lists.flat())].toSorted()
  })

export const oldItemsOf = (peer: Peer) => peer.collection('items', { of: record({ shop: text() }) })
export const newItemsOf = (peer: Peer) =>
  peer.collection('items', {
    of: record({ shop: text(), place: text() }),
    version: 2,
    upgrade: item => ({ ...item, place: item.shop })
  })

export function startClient(key: string, storage: string, server: Peer): Promise<Peer> {
  const addresses = server.status().addresses.filter(address => address.includes('/ws/'))
  const ticket: PeerOptions['ticket'] = ({ peerId }) => ticketOf(key, peerId, everyGrant)
  return createPeer({ ...clientOptions(key, storage, addresses), ticket })
}

export const epochsOf = (peer: Peer): Promise<readonly EpochRange[]> =>
  PublicPeer.internalsOf(peer).engineLink.call('ownEpochs', {})

/** Deploys a model whose jobs are `of` this type, and returns the fields that it has dropped. */
export async function deploy(
  server: Peer,
  of: DataType<{ title: string }>
): Promise<EarlierFields> {
  const roles = {
    boss: { jobs: 'write', members: 'manage' },
    guest: { jobs: { edit: ['title'] } }
  } as const
  const { model } = checkedRules(defineModel({ collections: { jobs: { of } }, roles }))
  if (model === undefined) throw new Error('The rules have no model.')
  const earlier: EarlierFields = new Map()
  const failed = new AbortController()
  const onError = (error: unknown): void => failed.abort(error)
  await rememberFields(server, model, earlier, { signal: failed.signal, onError })
  failed.signal.throwIfAborted()
  return earlier
}
