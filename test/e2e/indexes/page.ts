/** A page with one group and an index of its log, for `./indexes.test.ts`. */
import { inviteLink, number, record, text } from '../../../src/entry/browser-split.ts'
import { history } from '../../../src/entry/groups-history.ts'
import { people } from '../../../src/entry/groups-people.ts'
import { openGroups } from '../../../src/entry/groups.ts'
import { indexOf, searchOf } from '../../../src/entry/indexes.ts'

const groups = openGroups()

/** Opens the group. Version 2 of the index sorts the other way round. */
async function open(version: number) {
  const id = (await groups.list())[0]?.id ?? ''
  const peer = await groups.open(id)
  const log = peer.collection('log', { of: record({ at: number() }) })
  let indexed = 0
  const decode: typeof log.decode = (...entry) => (indexed++, log.decode(...entry))
  const index = indexOf(
    { ...log, decode },
    { keys: version === 2 ? ({ at }) => [[-at]] : ({ at }) => [[at]] }
  )
  const live = index.live({ reverse: true, limit: 1 })
  return {
    id,
    peer,
    log,
    index,
    live,
    /** How many entries this page has computed keys for. */
    indexed: () => indexed,
    last: async () => (await index.entries({ reverse: true, limit: 1 })).entries[0]?.id
  }
}

/** Opens the group with an index whose source is the same for each `sign`. */
async function openSigned(sign: number) {
  const { log } = await open(1)
  const index = indexOf(log, { keys: ({ at }) => [[at < 100 ? at : sign * at]] })
  const keys = async () => {
    await index.current()
    return (await index.keys()).keys.map(({ key }) => key[0])
  }
  return { log, keys }
}

/** Adds entries of another list until the indexes have given way. It throws if a write fails. */
async function fillDisk() {
  const { peer, log } = await open(1)
  for (let at = 0; at < 20; at++) await log.put(`e${at}`, { at })
  // Random keys do not compress, so the index takes some megabytes.
  const noise = () =>
    crypto
      .getRandomValues(new Uint8Array(1400))
      .reduce((text, byte) => text + String.fromCharCode(byte), '')
  const large = indexOf(log, {
    name: 'large',
    keys: () => Array.from({ length: 50 }, () => [noise()])
  })
  await large.current()
  const hadIndexes = (await tab.databases()).length > 0
  for (let at = 0; (await tab.databases()).length > 0; at++)
    await peer.put(['blobs', String(at)], undefined, crypto.getRandomValues(new Uint8Array(65_536)))
  await log.put('last', { at: 20 })
  return { hadIndexes, count: await large.count() }
}

/** Opens notes with a history, in the device's group or else in a new one or that of the link. */
async function openNotes(relays: string, link?: string) {
  const kept = openGroups({ name: 'notes', relays, people, history })
  const [known] = await kept.list()
  const group = known ?? (await (link ? kept.join(link) : kept.create()))
  if (group === undefined) throw new Error('The link has no invite.')
  const peer = await kept.open(group.id)
  const notes = kept.history.keep(peer.collection('notes', { of: text() }))
  return {
    link: inviteLink(location.href, group.invite),
    notes,
    search: () => searchOf(notes, note => note)
  }
}

/** All records of the indexes, as one text. */
async function storedIndexes(): Promise<string> {
  const resultOf = <Result>(request: IDBRequest<Result>) =>
    new Promise<Result>(resolve => (request.onsuccess = () => resolve(request.result)))
  const records: unknown[] = []
  for (const name of await tab.databases()) {
    const database = await resultOf(indexedDB.open(name))
    records.push(await resultOf(database.transaction('records').objectStore('records').getAll()))
    database.close()
  }
  return JSON.stringify(records)
}

const tab = {
  openNotes,
  storedIndexes,
  fillDisk,
  groups,
  open,
  openSigned,
  databases: async () =>
    (await indexedDB.databases()).flatMap(({ name = '' }) =>
      name.startsWith('dynamesh-indexes:') ? [name] : []
    )
}

declare global {
  const indexTab: typeof tab
}

Object.assign(globalThis, { indexTab: tab })
