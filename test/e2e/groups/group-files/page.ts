/** A page that gives a test `dynamesh/groups` with the options `files` and `people`. */
import {
  encrypted,
  register,
  type DataTypeCollection,
  type GroupState,
  type Peer
} from '../../../../src/entry/browser-split.ts'
import { groupFiles, type FileReference } from '../../../../src/entry/groups-files.ts'
import { history } from '../../../../src/entry/groups-history.ts'
import { people } from '../../../../src/entry/groups-people.ts'
import { openGroups } from '../../../../src/entry/groups.ts'
import { neededFilesOf } from '../../../../src/entry/indexes.ts'
import { PublicPeer } from '../../../../src/store/peer/peer.ts'
import { until } from '../../../../src/store/support/live.ts'

const never = new AbortController().signal
/** The page's address says which version of the app it is. */
const query = new URLSearchParams(location.search)
const keys = query.getAll('key').map(id => ({ id, key: new Uint8Array(32).fill(id.length) }))
const photosOf = (peer: Peer): DataTypeCollection<FileReference | null> => {
  const photo = register<FileReference | null>(null)
  const photos = peer.collection('photos', { of: keys.length > 0 ? encrypted(photo, keys) : photo })
  return query.has('hasHistory') ? groups.history.keep(photos) : photos
}
/** How often all stored values were searched for files. Only that search lists all keys. */
let searches = 0
PublicPeer.prototype.keys = new Proxy(Reflect.get(PublicPeer.prototype, 'keys'), {
  apply: (listKeys, peer, given: []) => {
    searches += 1
    return listKeys.apply(peer, given)
  }
})
/** How many entries the feed has given to the index since the page was loaded. */
let entriesRead = 0
PublicPeer.prototype.changes = new Proxy(Reflect.get(PublicPeer.prototype, 'changes'), {
  apply: async function* (follow, peer, given: Parameters<Peer['changes']>) {
    for await (const page of follow.apply(peer, given)) {
      entriesRead += page.changes.length
      yield page
    }
  }
})
/** A function that uses no variable, so that a later visit can trust its stored index. */
const photoOf = (value: FileReference | null) => value
async function needed(peer: Peer) {
  if (query.has('isOld')) return []
  if (query.has('hasIndex')) return neededFilesOf(photosOf(peer), photoOf)
  return (await photosOf(peer).entries()).entries.map(({ value }) => photoOf(value))
}
const groups = openGroups({
  ...((query.has('hasNoPeople') ? {} : { people }) as { people: typeof people }),
  files: groupFiles({ needed }),
  ...((query.has('hasHistory') ? { history } : {}) as { history: typeof history }),
  ...(query.has('blocked') && { blockedRelays: query.getAll('blocked') }),
  ...(query.has('relay') && { relays: query.getAll('relay') })
})

/** Opens the latest group, and opens it again if it moves before its mailbox has answered. */
async function synced(): Promise<Peer> {
  const peer = await opened()
  await Promise.race([untilSent(peer), until(peer.stopped(), Boolean, never)])
  return peer.stopped().snapshot() === undefined ? peer : synced()
}

const opened = async () => groups.open((await groups.list())[0]?.id ?? '')

const untilSent = (peer: Peer) =>
  until(
    peer.group(),
    ({ mailbox, isInMailbox }) => mailbox === 'synced' && isInMailbox === true,
    never
  )

/** A photo consists of its name, repeated. */
const bytesOf = (name: string, size: number) => name.repeat(size).slice(0, size)

async function attach(peer: Peer, name: string, size = 40_000): Promise<FileReference> {
  const blob = new Blob([bytesOf(name, size)], { type: 'image/jpeg' })
  const photo = await groups.files.of(peer).add(blob)
  await photosOf(peer).put(name, photo)
  return photo
}

/** Resolves to the codes of the refusals, once no upload is left that could go on. */
async function uploaded(peer: Peer): Promise<readonly (string | undefined)[]> {
  const uploads = groups.files.of(peer).uploads()
  await until(uploads, ({ unsent }) => unsent.every(({ refusal }) => refusal !== undefined), never)
  await untilSent(peer)
  return uploads.snapshot().unsent.map(({ refusal }) => refusal?.code)
}

/** `'whole'`, or the code of the error. */
async function look(peer: Peer, name: string, given?: FileReference): Promise<string> {
  const photo = given ?? ((await photosOf(peer).get(name)).value as FileReference)
  return groups.files
    .of(peer)
    .get(photo)
    .then(
      async blob => ((await blob.text()) === bytesOf(name, photo.size) ? 'whole' : 'other bytes'),
      (error: unknown) => (error as { code: string }).code
    )
}

async function send(name: string, size?: number): Promise<FileReference> {
  await using peer = await synced()
  const photo = await attach(peer, name, size)
  await uploaded(peer)
  return photo
}

async function lookAt(names: readonly string[]): Promise<readonly string[]> {
  await using peer = await synced()
  return await Promise.all(names.map(name => look(peer, name)))
}

/** Runs a visit that ends after a whole sweep, with which a check of any relay begins. */
async function sweep(): Promise<void> {
  await using peer = await synced()
  const hasAll = ({ firstSync }: GroupState) => firstSync === 'complete'
  await until(peer.group(), hasAll, never)
  await groups.files.of(peer).checkSwitchOff(peer.status().mailboxes?.[0]?.url ?? '')
}

async function missingWithout(relay: string): Promise<readonly string[]> {
  await using peer = await synced()
  const { missing } = await groups.files.of(peer).checkSwitchOff(relay)
  return missing.map(({ kind, count }) => `${kind} ${count}`)
}

async function remove(name: string): Promise<void> {
  await using peer = await synced()
  await photosOf(peer).delete(name)
  await untilSent(peer)
}

async function lookAtFiles(files: Record<string, FileReference>): Promise<readonly string[]> {
  await using peer = await synced()
  return await Promise.all(Object.entries(files).map(([name, file]) => look(peer, name, file)))
}

/** Saves a backup, once the mailbox has been read or has failed. */
async function save(allowIncomplete: boolean) {
  await using peer = await opened()
  await until(peer.group(), ({ mailbox }) => mailbox === 'synced' || mailbox === 'away', never)
  const { backup, missing } = await groups.files.of(peer).export({ allowIncomplete })
  return { bytes: new Uint8Array(await backup.arrayBuffer()), missing }
}

async function restore(bytes: Uint8Array): Promise<void> {
  await using peer = await opened()
  await groups.files.of(peer).import(new Blob([bytes as BlobPart]), { stale: 'merge' })
}

const tab = {
  save,
  restore,
  lookAtFiles,
  searches: () => searches,
  entriesRead: () => entriesRead,
  missingWithout,
  remove,
  sweep,
  attach,
  groups,
  look,
  lookAt,
  opened,
  photosOf,
  send,
  synced,
  until,
  untilSent,
  uploaded
}

declare global {
  const filesTab: typeof tab
}

Object.assign(globalThis, { filesTab: tab })
