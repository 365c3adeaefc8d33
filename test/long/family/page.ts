/**
 * Runs in Chromium: a family's app, with people, files and notifications, on public calls alone. It
 * is bundled once for each build, and records what it was promised and what it was refused.
 */
import * as build from '../../../src/entry/browser-split.ts'
import {
  encrypted,
  inviteLink,
  readOnlyInvite,
  record,
  register,
  text,
  type DataTypeCollection,
  type Invite,
  type Peer
} from '../../../src/entry/browser-split.ts'
import { groupFiles } from '../../../src/entry/groups-files.ts'
import { history, type CollectionWithHistory } from '../../../src/entry/groups-history.ts'
import { notifications } from '../../../src/entry/groups-notifications.ts'
import { people } from '../../../src/entry/groups-people.ts'
import { openGroups, type Group } from '../../../src/entry/groups.ts'
import type { FileReference } from '../../../src/files/reference.ts'
import type { Invitation, Role, UnsentEdit } from '../../../src/groups/api/people.ts'
import { forgeCards, forgeRecords } from './forgeries.ts'
import { noteId, type WrittenNote } from './notes.ts'
import type { Edit, LinkChange } from './story.ts'

export interface Acknowledged extends Edit {
  /** True if the edit was made in a collection that keeps a history. */
  readonly hasRecord: boolean
}

/** What a tab shows of the collections that keep a history. */
export interface HistoryView {
  readonly lines: readonly (Unsent & {
    readonly name: string | undefined
    readonly isAccepted: boolean
  })[]
  readonly confirmedIds: readonly string[]
  readonly unconfirmedIds: readonly string[]
}

/** What has happened in a tab since the player last asked. */
export interface Journal {
  readonly acknowledged: Acknowledged[]
  readonly notes: WrittenNote[]
  /** The calls that a running peer has refused, and the stops of a peer that should go on. */
  readonly disturbances: string[]
}

/** What a tab shows. */
export interface View {
  readonly entryIds: readonly string[]
  /** The shown text of the note, and then its conflicts. The last release lists none. */
  readonly noteTexts: readonly string[] | undefined
  readonly members: readonly { readonly name: string; readonly role: Role }[]
  readonly invitations: readonly Pick<Invitation, 'name' | 'role'>[]
  readonly isReadOnly: boolean
  readonly isRemoved: boolean
  readonly hasUnsentEdits: boolean
}

/** An edit that a group lacks, as a list shows it. */
export interface Unsent {
  readonly id: string | undefined
  readonly isDelete: boolean
}

const query = new URLSearchParams(location.search)
/** The peer of the last release stops at each new link, unless it is told to follow. */
const isReleased = location.pathname.endsWith('/released/')
const oldVersion = query.get('oldVersion')
const relays = query.getAll('relay')
const dayMs = 86_400_000
const typingPauseMs = 40
const typedEntriesMax = 60
const largePhotoBytes = 2_000_000

const withPhoto = record({ photo: register<FileReference | null>(null) })
const oldKey = { id: 'old', key: new Uint8Array(32).fill(1) }
const newKey = { id: 'new', key: new Uint8Array(32).fill(2) }
const secret = encrypted(withPhoto, oldVersion === 'old key' ? [oldKey] : [newKey, oldKey])

/** "entries" keeps no history, so that the photo of a deleted entry is freed within a story. */
const kept = <Value>(collection: DataTypeCollection<Value>) =>
  groups.history.keep(collection, { keepMs: 3650 * dayMs })

/** The collections that this version of the app has, by the first word of their ids. */
function collectionsOf(peer: Peer) {
  const entry = peer.collection('entries', { of: withPhoto })
  if (oldVersion === 'only entries') return { entry }
  return {
    entry,
    recipe: kept(peer.collection('recipes', { of: withPhoto })),
    secret: kept(peer.collection('secrets', { of: secret }))
  }
}

const notesOf = (peer: Peer) => peer.collection('notes', { of: record({ text: text() }) })
/** The last release lacks this export, and its pages only pass the note on. */
const resolveConflicts = Reflect.get(build, 'resolveConflicts') as
  | typeof build.resolveConflicts
  | undefined

async function noteTextsOf(peer: Peer): Promise<readonly string[]> {
  const { value, conflicts } = await notesOf(peer).get(noteId)
  return value ? [value.text, ...(conflicts?.text ?? []).map(each => each.value)] : []
}

type Collections = ReturnType<typeof collectionsOf>

function collectionFor(collections: Collections, id: string) {
  const [word] = id.split(' ')
  return collections[word === 'recipe' || word === 'secret' ? word : 'entry']
}

async function readableEntries({ entry, recipe, secret: secrets }: Collections) {
  const lists = await Promise.all([entry.entries(), recipe?.entries(), secrets?.entries()])
  return lists.flatMap(list => list?.entries ?? [])
}

const needed = async (peer: Peer): Promise<(FileReference | null)[]> => {
  // A list that this function has not read might name a photo, and so would keep them all.
  await notesOf(peer).entries()
  return (await readableEntries(collectionsOf(peer))).map(({ value }) => value.photo)
}
const groups = openGroups({
  people,
  notifications,
  files: groupFiles({ needed }),
  history,
  ...(relays.length > 0 && { relays }),
  ...(query.has('followLinks') && { followLinks: true as const })
})
const journal: Journal = { acknowledged: [], notes: [], disturbances: [] }
const pause = (ms: number) => new Promise(resolve => setTimeout(resolve, ms))
const photoTextOf = (id: string): string =>
  `${id} `.repeat(id.startsWith('large') ? largePhotoBytes / (id.length + 1) : 500)

/** A viewer's invite has a cluster of its own, which names the link for every role. */
const clusterOf = (invite: Invite): string => readOnlyInvite(invite).cluster
const unsentOf = ({ item, isDelete }: UnsentEdit): Unsent => ({ id: item, isDelete })

function describe(error: unknown): string {
  return error instanceof Error
    ? `${String(Reflect.get(error, 'code'))}: ${error.message}`
    : String(error)
}

async function group(): Promise<Group> {
  const all = await groups.list()
  if (all[0] === undefined || all.length > 1) throw new Error(`the device has ${all.length} groups`)
  return all[0]
}

/** Like a mounted screen, this keeps what it has got from its peer for as long as that runs. */
async function openScreen() {
  const { id, isReadOnly } = await group()
  const peer = await groups.open(id)
  // The last release reports `firstSync` only with this option.
  const [state, members] = [peer.group({ progress: true }), groups.people.of(peer)]
  for (const live of [state, members]) live.subscribe(() => wake())
  peer.stopped().subscribe(reason => {
    if (reason === undefined || isLeaving) return
    wake()
    if (!isReleased && !isReadOnly) void noteStop(reason)
    // The manual says to open the group again. Whoever next needs the screen gets the error.
    opened = openScreen()
    opened.catch(() => undefined)
  })
  return {
    peer,
    isReadOnly,
    state,
    members,
    collections: collectionsOf(peer),
    files: groups.files.of(peer)
  }
}

/** The peer of a member who becomes a viewer is meant to stop. */
async function noteStop(reason: unknown): Promise<void> {
  if (!(await group()).isReadOnly)
    journal.disturbances.push(`its peer stopped: ${describe(reason)}`)
}

type Screen = Awaited<ReturnType<typeof openScreen>>

let opened: Promise<Screen> | undefined
let isLeaving = false
let typing: { isOver: boolean; done?: Promise<void> } = { isOver: true }
let awaited = 'nothing'
/** Ends the present pause of `untilNothingLacks`. */
let wake = (): void => undefined
groups.live().subscribe(() => wake())

const screen = (): Promise<Screen> => (opened ??= openScreen())
const hasStopped = ({ peer }: Screen): boolean => peer.stopped().snapshot() !== undefined

/** Runs `use` again with the next screen if the peer has stopped under it. */
async function onScreen<Result>(use: (current: Screen) => Promise<Result>): Promise<Result> {
  const current = await screen()
  try {
    return await use(current)
  } catch (error) {
    if (!hasStopped(current)) throw error
    await pause(0)
    return onScreen(use)
  }
}

/** Resolves when `lack` names nothing more. It asks at each change of a live value. */
async function untilNothingLacks(
  lack: (current: Screen) => Promise<string | false>
): Promise<void> {
  for (;;) {
    const changed = new Promise<void>(resolve => (wake = resolve))
    const lacking = await onScreen(async current => {
      const found = await lack(current)
      return hasStopped(current) ? 'a running peer' : found
    })
    awaited = lacking || 'nothing'
    if (lacking === false) return
    // `groups.list()` reads the database, which may change after the last event.
    await Promise.race([changed, pause(500)])
  }
}

async function lackOfSync({ state }: Screen): Promise<string | false> {
  const { mailbox, isShared, isReceiving, firstSync } = state.snapshot()
  if (mailbox !== 'synced' || !isShared || isReceiving || firstSync !== 'complete')
    return `"Up to date" in ${JSON.stringify(state.snapshot())}`
  return (await group()).isJoining === true && 'the end of "Joining…"'
}

/** This is the starter's rule for the words "Up to date". */
async function lackOfUpToDate(current: Screen): Promise<string | false> {
  return (await lackOfSync(current)) || ((await group()).hasUnsentEdits && 'unsent edits or photos')
}

async function idOf(person: string): Promise<string> {
  const listed = (await screen()).members.snapshot()?.members.find(({ name }) => name === person)
  if (listed === undefined) throw new Error(`${person} is not listed`)
  return listed.id
}

async function edit({ kind, id }: Edit): Promise<void> {
  const current = await screen()
  const { collections, files } = current
  const entries = collectionFor(collections, id)
  if (entries === undefined) return
  try {
    if (kind === 'delete') {
      if (!(await entries.entries()).entries.some(entry => entry.id === id)) return
      await entries.delete(id)
    } else {
      const photo = kind === 'photo' ? await files.add(new Blob([photoTextOf(id)])) : null
      await entries.put(id, { photo })
    }
    journal.acknowledged.push({ kind, id, hasRecord: 'history' in entries })
  } catch (error) {
    await noteRefusal(current, kind, error)
  }
}

async function noteRefusal(current: Screen, what: string, error: unknown): Promise<void> {
  // The ledger checks who may only read.
  const isViewer = current.isReadOnly || (await group()).isReadOnly
  if (isViewer && describe(error).startsWith('ERR_READ_ONLY')) return
  if (!hasStopped(current)) journal.disturbances.push(`${what} was refused: ${describe(error)}`)
}

/** Overwrites the note, and adds the entry by which `notes.ts` follows that write. */
async function writeNote(written: string): Promise<void> {
  if (resolveConflicts === undefined) return
  const current = await screen()
  const { peer, collections } = current
  try {
    const seen = await noteTextsOf(peer)
    await peer.batch(batch => {
      batch.update(notesOf(peer), noteId, () => ({ text: written }))
      batch.put(collections.entry, written, { photo: null })
    })
    journal.notes.push({ text: written, seen })
    journal.acknowledged.push({ kind: 'add', id: written, hasRecord: false })
  } catch (error) {
    await noteRefusal(current, 'a note', error)
  }
}

/**
 * Sweeps the files, and says why the relay is still needed for entries, photos or the keyring, if it is.
 */
async function needOf({ files }: Screen, relay: string): Promise<string | false> {
  const { missing } = await files.checkSwitchOff(relay)
  return missing.find(({ kind }) => kind !== 'members')?.message ?? false
}

/** Resolves to the id of the request with this code, once the owner's page lists it. */
async function awaitLockout(person: string, code: string): Promise<string> {
  const requestIn = ({ members }: Screen) =>
    members.snapshot()?.lockouts?.find(each => each.code === code)
  await untilNothingLacks(async current => requestIn(current) === undefined && 'the request')
  const request = requestIn(await screen())
  if (request?.personId !== (await idOf(person))) throw new Error(`the request is not ${person}'s`)
  return request.id
}

const calls = {
  edit,
  writeNote,
  async chooseLosingNote(): Promise<void> {
    const notes = notesOf((await screen()).peer)
    const { value, conflicts } = await notes.get(noteId)
    const [loser] = conflicts?.text ?? []
    if (value === undefined || loser === undefined) throw new Error('the note has no conflict')
    await resolveConflicts?.(notes, noteId, loser, { value: loser.value })
    journal.notes.push({ text: loser.value, seen: [value.text] })
  },
  /** What the page is waiting for, for the report of a step that does not end. */
  awaited: (): string => awaited,
  takeJournal: (): Journal => ({
    acknowledged: journal.acknowledged.splice(0),
    notes: journal.notes.splice(0),
    disturbances: journal.disturbances.splice(0)
  }),
  open: async (): Promise<void> => void (await screen()),
  link: async () => {
    const { invite } = await group()
    return { url: inviteLink(location.origin, invite), cluster: clusterOf(invite) }
  },

  async found({ name, relay }: { name: string; relay: string }): Promise<void> {
    await groups.people.setName(name)
    await groups.create({ relays: relay })
  },

  async join({ name, link }: { name: string; link: string }): Promise<void> {
    await groups.people.setName(name)
    await groups.join(link, { confirmReplacement: () => true })
  },

  async leave(): Promise<void> {
    isLeaving = true
    await groups.forget((await group()).id)
  },

  deviceLink: (): Promise<string> => groups.people.deviceLink(location.origin),
  linkDevice: (link: string) => groups.people.linkDevice(link, { confirm: () => true }),

  /** Resolves to the link of an invitation. `code` is that of the lockout to confirm. */
  async changeLink(given: { change: LinkChange; relay: string; code: string }) {
    const [{ id }, { change, relay, code }] = [await group(), given]
    if (change.call === 'replaceLink') await groups.replaceLink(id)
    if (change.call === 'moveToRelays') await groups.people.moveToRelays(id, relay)
    if (change.call === 'remove' || change.call === 'handOver')
      await groups.people[change.call](id, await idOf(change.person))
    if (change.call === 'setRole')
      await groups.people.setRole(id, await idOf(change.person), change.role)
    if (change.call === 'lockOut' && (await calls.lockOut()) !== undefined)
      throw new Error("an owner's lockout waits")
    if (change.call === 'confirmLockout')
      await groups.people.confirmLockout(id, await awaitLockout(change.person, code))
    if (change.call !== 'invite') return undefined
    const { person: name, role, days } = change
    const expiresInMs = days * dayMs
    // The user agrees to a new link, which a group of the last release may need once.
    return groups.people.invite(id, { name, role, page: location.origin, expiresInMs, force: true })
  },

  /** Resolves to the code for an owner, unless the lockout has taken effect. */
  async lockOut(): Promise<string | undefined> {
    const { unlockable } = await groups.people.lockOut()
    if (unlockable.length > 0) throw new Error('the group cannot be locked')
    return (await group()).lockoutCode
  },

  /** Says why the invitation is over, if it is. The guest sets no name, so she gets the owner's. */
  openInvitation: (link: string): Promise<string | undefined> =>
    groups.join(link).then(
      () => undefined,
      async (error: unknown) => {
        if (!describe(error).startsWith('ERR_INVITE')) throw error
        if ((await groups.list()).length > 0) throw new Error('a refused guest has a group')
        return (error as { details: { invitation?: string } }).details.invitation ?? describe(error)
      }
    ),

  withdraw: async (id: string): Promise<void> => groups.people.withdraw((await group()).id, id),

  /** The file is a data URL, in which form it travels to an owner. */
  async unsentEdits(): Promise<{ edits: readonly Unsent[]; file: string }> {
    const { edits, file } = await groups.people.unsentEdits((await group()).id)
    const reader = new FileReader()
    reader.readAsDataURL(file)
    await new Promise(resolve => reader.addEventListener('load', resolve))
    return {
      edits: edits.filter(({ isOwn }) => isOwn).map(unsentOf),
      file: reader.result as string
    }
  },

  discardEdits: async (): Promise<void> => groups.people.discardUnsentEdits((await group()).id),

  /** Resolves to the edits that the preview has shown. */
  async acceptEdits(dataUrl: string): Promise<readonly Unsent[]> {
    const [{ id }, file] = [await group(), await (await fetch(dataUrl)).blob()]
    const preview = await groups.people.readEdits(id, file)
    await groups.people.acceptEdits(id, file)
    return preview.map(unsentOf)
  },

  /** Adds entries until `stopTyping`. Every fifth has a photo. */
  startTyping(prefix: string): void {
    const own: typeof typing = (typing = { isOver: false })
    const type = async (): Promise<void> => {
      for (let count = 1; !own.isOver && count <= typedEntriesMax; count++) {
        await edit({ kind: count % 5 === 0 ? 'photo' : 'add', id: `${prefix}.${count}` })
        // The pauses grow, so that the entries last through a slow step.
        await pause(typingPauseMs + 10 * count)
      }
    }
    own.done = type()
    own.done.catch(() => undefined)
  },

  async stopTyping(): Promise<void> {
    typing.isOver = true
    await typing.done
  },

  untilUpToDate: () => untilNothingLacks(lackOfUpToDate),
  /** For a device whose group `hasUnsentEdits` that it cannot send. */
  untilSynced: () => untilNothingLacks(lackOfSync),
  untilPastLinks: (clusters: readonly string[]) =>
    untilNothingLacks(
      async () => clusters.includes(clusterOf((await group()).invite)) && 'a new link'
    ),
  untilRemoved: () =>
    untilNothingLacks(async () => (await group()).isRemoved !== true && 'news of the removal'),

  /** Resolves when the page has heard from the mailbox of this link. */
  untilAtLink: (cluster: string) =>
    untilNothingLacks(async ({ state }) => {
      const { invite, isRemoved } = await group()
      if (isRemoved === true) throw new Error('a member was thrown out')
      if (clusterOf(invite) !== cluster) return 'the newest link'
      const { mailbox = 'checking' } = state.snapshot()
      return !['synced', 'syncing'].includes(mailbox) && `the mailbox, which is ${mailbox}`
    }),

  /** Resolves when the mailbox has the user's card, her edits and her photos. */
  untilSent: () =>
    untilNothingLacks(async current => {
      const { peer, state, members } = current
      if (members.snapshot()?.personOf(peer.peerId) === undefined) return 'her own card'
      if (state.snapshot().isInMailbox !== true) return 'isInMailbox'
      return lackOfUpToDate(current)
    }),

  /** Resolves when the page has the group from another member, however little that one has. */
  untilMet: () =>
    untilNothingLacks(async ({ state }) => {
      const { online, firstSync } = state.snapshot()
      return (online.length === 0 || firstSync !== 'complete') && 'a first sync with a member'
    }),

  /** The answer is `'unknown'` if this device has never known that relay. */
  checkSwitchOff: (relay: string): Promise<'safe' | 'unsafe' | 'unknown'> =>
    onScreen(current => needOf(current, relay)).then(
      need => (need === false ? 'safe' : 'unsafe'),
      (error: unknown) => {
        if (describe(error).startsWith('ERR_OPTIONS')) return 'unknown'
        throw error
      }
    ),

  untilCarriedFrom: (relay: string) => untilNothingLacks(current => needOf(current, relay)),

  photoOf: (id: string): Promise<FileReference | null | undefined> =>
    onScreen(async ({ collections }) => (await collections.entry.get(id)).value?.photo),

  /** False if the relays say that they do not have the photo. */
  canGet: (photo: FileReference): Promise<boolean> =>
    onScreen(({ files }) => files.get(photo)).then(
      () => true,
      (error: unknown) => {
        if (describe(error).startsWith('ERR_NOT_FOUND')) return false
        throw error
      }
    ),

  async subscribe(): Promise<void> {
    await groups.notifications.subscribe((await group()).id)
  },

  async untilSubscribed(): Promise<void> {
    const state = groups.notifications.state((await group()).id)
    state.subscribe(() => wake())
    await untilNothingLacks(
      async () =>
        state.snapshot()?.status !== 'on' && `notifications: ${JSON.stringify(state.snapshot())}`
    )
  },

  notify: () => onScreen(({ peer }) => groups.notifications.notify(peer, { title: 'News' })),

  view: (): Promise<View> =>
    onScreen(async ({ peer, collections, members }) => {
      const { isRemoved = false, isReadOnly, hasUnsentEdits } = await group()
      const { members: listed = [], invitations = [] } = members.snapshot() ?? {}
      const roles = listed.map(({ name, isOwner, role = isOwner ? 'owner' : 'member' }) => ({
        name,
        role
      }))
      const entryIds = (await readableEntries(collections)).map(({ id }) => id)
      const noteTexts = resolveConflicts && (await noteTextsOf(peer))
      return {
        entryIds,
        noteTexts,
        members: roles,
        invitations,
        isRemoved,
        isReadOnly,
        hasUnsentEdits
      }
    }),

  /** A modified page forges records and cards, and then adds an entry that has no record. */
  async forge(): Promise<void> {
    const { peer, members } = await screen()
    const { members: listed = [] } = members.snapshot() ?? {}
    const self = listed.find(({ isSelf }) => isSelf)
    const victim = listed.find(({ isSelf, isNameSigned }) => !isSelf && isNameSigned === true)
    if ((await forgeRecords(peer, victim?.id ?? 'f'.repeat(64))) === 0)
      throw new Error('there is no record to copy')
    if (self && victim) await forgeCards(peer, victim.id, self.id)
    await peer.collection('recipes', { of: withPhoto }).put('recipe forged', { photo: null })
    journal.acknowledged.push({ kind: 'add', id: 'recipe forged', hasRecord: false })
  },

  history: (): Promise<HistoryView> =>
    onScreen(async ({ collections: { recipe, secret: secrets }, members }) => {
      const lines: HistoryView['lines'][number][] = []
      const [confirmedIds, unconfirmedIds]: [string[], string[]] = [[], []]
      for (const collection of [recipe, secrets]) {
        if (collection === undefined) continue
        const { history: past } = collection as CollectionWithHistory<unknown>
        for (const { entry: id, type, user, isAccepted = false } of await past.lines({
          limit: 1000
        })) {
          const name = members.snapshot()?.personOf(user)?.name
          lines.push({ id, isDelete: type === 'deleted', name, isAccepted })
        }
        for (const { id } of (await collection.entries()).entries) {
          if ((await past.unconfirmed(id)).length === 0) confirmedIds.push(id)
          else unconfirmedIds.push(id)
        }
      }
      return { lines, confirmedIds, unconfirmedIds }
    }),

  /** Says what is wrong with each of these photos that does not show. */
  photoProblems: (ids: readonly string[]): Promise<string[]> =>
    onScreen(async ({ collections, files }) => {
      const problems = (await readableEntries(collections)).map(
        async ({ id, value: { photo } }) => {
          if (!ids.includes(id)) return []
          if (photo === null) return [`${id} has lost its photo`]
          return files.get(photo).then(
            async blob =>
              (await blob.text()) === photoTextOf(id) ? [] : [`${id} has another photo`],
            (error: unknown) => [`the photo of ${id} does not show: ${describe(error)}`]
          )
        }
      )
      return (await Promise.all(problems)).flat()
    })
}

export type PageCalls = typeof calls

Object.assign(globalThis, { familyPage: calls })
