/** The script of the browsers in `group-browsers.ts`: the apps that wrote their databases. */
import {
  authored,
  counter,
  createPeer,
  encrypted,
  inviteLink,
  multiValue,
  number,
  record,
  register,
  text,
  type Peer
} from '../../../src/entry/browser-split.ts'
import { groupFiles, type FileReference } from '../../../src/entry/groups-files.ts'
import { history } from '../../../src/entry/groups-history.ts'
import { people } from '../../../src/entry/groups-people.ts'
import { openGroups, type Group, type Groups } from '../../../src/entry/groups.ts'
import { neededFilesOf } from '../../../src/entry/indexes.ts'
import { until } from '../../../src/store/support/live.ts'
import { loadDatabases, type DatabaseDump } from '../../setup/releases/database-dump.ts'
import { libraryOptions, readLibrary } from './library.ts'

/** All that a browser had stored for its origin. */
export interface BrowserDump {
  readonly databases: readonly DatabaseDump[]
  /** Its `localStorage`. */
  readonly items: Readonly<Record<string, string>>
}

export interface Surroundings {
  /** The page's clock runs on from this time, in milliseconds since 1970. */
  readonly wallMs: number
  /** The host and port of the relay in the stored links. */
  readonly storedHost: string
  /** Where that relay listens in this test. */
  readonly host: string
}

const never = new AbortController().signal

/** Links and rosters name their relay under a signature, so its traffic is redirected instead. */
function enter({ wallMs, storedHost, host }: Surroundings): void {
  const startedMs = performance.now()
  Date.now = () => wallMs + Math.ceil(performance.now() - startedMs)
  const redirect = (url: unknown): string => String(url).replace(storedHost, host)
  const send = globalThis.fetch
  globalThis.fetch = (url, options) => send(redirect(url), options)
  globalThis.WebSocket = class extends WebSocket {
    constructor(url: string | URL, protocols?: string | string[]) {
      super(redirect(url), protocols)
    }
  }
}

async function load({ databases, items }: BrowserDump): Promise<void> {
  Object.assign(localStorage, items)
  await loadDatabases(databases)
}

/** Each stored browser has one group. */
async function onlyGroup(groups: Groups): Promise<Group> {
  const [group, ...others] = await groups.list()
  if (group === undefined || others.length > 0) throw new Error('the browser has not one group')
  return group
}

/** Waits until the mailbox and this peer have each other's edits, or the peer has stopped. */
async function sync(peer: Peer): Promise<void> {
  await Promise.race([
    until(
      peer.group({ progress: true }),
      ({ mailbox, isInMailbox }) => mailbox === 'synced' && isInMailbox === true,
      never
    ),
    until(peer.stopped(), Boolean, never)
  ])
}

/** Opens the group, and opens it again if its peer stops for a new link before it has synced. */
async function openSynced(groups: Groups): Promise<Peer> {
  const peer = await groups.open((await onlyGroup(groups)).id)
  await sync(peer)
  return peer.stopped().snapshot() === undefined ? peer : openSynced(groups)
}

/** The app of `family.json.gz`. It has people, photos and a history. */
function familyApp() {
  const item = authored(
    record({ title: text(), amount: counter(), photo: register<FileReference | null>(null) })
  )
  const gift = encrypted(record({ title: text() }), [
    { id: '2027', key: new Uint8Array(32).fill(9) }
  ])
  const groups = openGroups({
    people,
    history,
    files: groupFiles({ needed: peer => neededPhotos(peer) }),
    followLinks: true
  })
  const itemsOf = (peer: Peer) => groups.history.keep(peer.collection('items', { of: item }))
  const giftsOf = (peer: Peer) => groups.history.keep(peer.collection('gifts', { of: gift }))
  const neededPhotos = (peer: Peer): ReturnType<typeof neededFilesOf> =>
    neededFilesOf(itemsOf(peer), ({ photo }) => photo)

  let opened: Promise<Peer> | undefined
  const id = async () => (await onlyGroup(groups)).id
  const peer = () => (opened ??= id().then(own => groups.open(own)))
  const directory = async () => {
    const live = groups.people.of(await peer())
    // A live value is current only while it has a subscriber.
    live.subscribe(() => {})
    await until(live, Boolean, never)
    const known = live.snapshot()
    if (known === undefined) throw new Error('the group has no people')
    return known
  }
  const fileOf = (base64: string) =>
    new Blob([Uint8Array.from(atob(base64), letter => letter.charCodeAt(0))])

  return {
    groups: async (page: string) =>
      (await groups.list()).map(({ invite, ...group }) => ({
        ...group,
        link: inviteLink(page, invite)
      })),
    /** Answers why an invitation is over, or `'joined'`. */
    join: (link: string) =>
      groups.join(link).then(
        () => 'joined',
        (error: unknown) => (error as { details?: { invitation?: string } }).details?.invitation
      ),
    peerId: async () => (await peer()).peerId,
    amounts: async () =>
      Object.fromEntries(
        (await itemsOf(await peer()).entries()).entries.map(each => [each.id, each.value.amount])
      ),
    /** The size of an item's photo, which is decrypted and checked against its hash. */
    async photoBytes(name: string) {
      const photo = (await itemsOf(await peer()).get(name)).value?.photo
      return photo && (await groups.files.of(await peer()).get(photo)).size
    },
    roles: async () =>
      Object.fromEntries((await directory()).members.map(({ name, role }) => [name, role])),
    invitations: async () => (await directory()).invitations?.map(({ name }) => name),
    lockoutCodes: async () => (await directory()).lockouts?.map(({ code }) => code),
    async confirmLockouts() {
      for (const lockout of (await directory()).lockouts ?? [])
        await groups.people.confirmLockout(await id(), lockout.id)
    },
    /** The lines of both histories, the oldest first. */
    async lines() {
      const { personOf } = await directory()
      const [items, gifts] = [itemsOf(await peer()), giftsOf(await peer())]
      return [...(await gifts.history.lines()), ...(await items.history.lines())]
        .map(({ user, type, entry }) => `${personOf(user)?.name} ${type} ${entry}`)
        .toReversed()
    },
    bin: async () => (await itemsOf(await peer()).history.bin()).map(({ entry }) => entry),
    unsentItems: async () =>
      (await groups.people.unsentEdits(await id())).edits
        .filter(({ list }) => list === 'items')
        .map(edit => edit.item),
    acceptEdits: async (base64: string) =>
      void (await groups.people.acceptEdits(await id(), fileOf(base64))),
    importBackup: async (base64: string) =>
      void (await groups.files.of(await peer()).import(fileOf(base64), { stale: 'merge' }))
  }
}

/** The two apps of `trips.json.gz`. `visit` syncs with the relay first. */
function tripApp(hasPeople: boolean) {
  const groups: Groups = hasPeople ? openGroups({ people }) : openGroups()
  const cost = authored(
    record({ title: text(), price: multiValue(number()), paid: counter(), receipt: register(null) })
  )
  async function read(opening: Promise<Peer>) {
    await using peer = await opening
    const { entries } = await peer.collection('costs', { of: cost }).entries()
    const paid = Object.fromEntries(entries.map(({ id, value }) => [id, value.paid]))
    return { peerId: peer.peerId, paid }
  }
  return {
    join: async (link: string) => void (await groups.join(link)),
    look: async () => read(groups.open((await onlyGroup(groups)).id)),
    visit: () => read(openSynced(groups))
  }
}

/** The app of `flats.json.gz`. */
function flatApp() {
  const groups = openGroups({ people })
  return {
    group: () => onlyGroup(groups),
    syncGroups: () => groups.sync(),
    async visit() {
      await using peer = await openSynced(groups)
      return await peer.collection('items', { of: text() }).keys()
    },
    unsentItems: async () =>
      (await groups.people.unsentEdits((await onlyGroup(groups)).id)).edits.map(({ item }) => item),
    forget: async () => groups.forget((await onlyGroup(groups)).id, { force: true }),
    groupDatabases: async () =>
      (await indexedDB.databases()).filter(({ name }) => name?.startsWith('dynamesh:'))
  }
}

function libraryApp() {
  return {
    async read() {
      await using peer = await createPeer({ ...libraryOptions, storage: 'library' })
      return await readLibrary(peer)
    }
  }
}

const apps = {
  family: familyApp,
  'trip without people': () => tripApp(false),
  'trip with people': () => tripApp(true),
  flat: flatApp,
  library: libraryApp
}
const tab = { enter, load, apps }

export type Apps = typeof apps

declare global {
  const storedTab: typeof tab
}

Object.assign(globalThis, { storedTab: tab })
