/** A page with all that a peer must keep through a new link, for `../new-link.test.ts`. */
import {
  authored,
  counter,
  encrypted,
  record,
  register,
  text,
  type Peer
} from '../../../../src/entry/browser-split.ts'
import { groupFiles, type FileReference } from '../../../../src/entry/groups-files.ts'
import { people } from '../../../../src/entry/groups-people.ts'
import { openGroups } from '../../../../src/entry/groups.ts'
import { until, type Live } from '../../../../src/store/support/live.ts'

const never = new AbortController().signal
const when = <Value>(live: Live<Value>, holds: (value: Value) => boolean) =>
  until(live, holds, never)
const warnings: string[] = []
const ignore = () => undefined
const warn = (message: string) => void warnings.push(message)
const logger = { debug: ignore, info: ignore, warn, error: warn }

const collectionsOf = (peer: Peer) => ({
  cups: peer.collection('cups', { of: counter() }),
  notes: peer.collection('notes', { of: text() }),
  costs: peer.collection('costs', { of: authored(record({ title: text() })) }),
  gifts: peer.collection('gifts', {
    of: encrypted(text(), [{ id: 'one', key: new Uint8Array(32).fill(7) }])
  }),
  photos: peer.collection('photos', { of: register<FileReference | null>(null) })
})
const needed = async (peer: Peer) =>
  (await collectionsOf(peer).photos.entries()).entries.map(({ value }) => value)
const groups = openGroups({ people, files: groupFiles({ needed }), logger })

/** Opens the latest group, and takes everything from its peer at once, as a screen does. */
async function open() {
  const id = (await groups.list())[0]?.id ?? ''
  const peer = await groups.open(id)
  const collections = collectionsOf(peer)
  const [files, members, notes] = [
    groups.files.of(peer),
    groups.people.of(peer),
    collections.notes.live()
  ]
  /** The number of notes in each state of the live list. */
  const shown: number[] = []
  notes.subscribe(({ entries }) =>
    entries.length > 0 || shown.length > 0 ? void shown.push(entries.length) : undefined
  )
  members.subscribe(ignore)
  const sent = async () => {
    await when(members, known => known?.personOf(peer.peerId) !== undefined)
    await when(files.uploads(), ({ unsent }) => unsent.length === 0)
    await when(peer.group(), state => state.mailbox === 'synced' && state.isInMailbox === true)
  }
  return {
    ...collections,
    id,
    peer,
    members,
    shown,
    sent,
    attach: async (name: string) => collections.photos.put(name, await files.add(new Blob([name]))),
    look: async (name: string) =>
      (await files.get((await collections.photos.get(name)).value as FileReference)).text(),
    /** Counts cups without a pause until the peer has left its link. Resolves to their number. */
    async countThroughMove(): Promise<number> {
      const { cluster } = peer
      let counted = 0
      for (let after = 0; after < 3 && peer.stopped().snapshot() === undefined; counted++) {
        await collections.cups.update('all', cups => (cups ?? 0) + 1)
        if (peer.cluster !== cluster) after++
      }
      return counted
    }
  }
}

const tab = { groups, open, warnings, when }

declare global {
  const linkTab: typeof tab
}

Object.assign(globalThis, { linkTab: tab })
