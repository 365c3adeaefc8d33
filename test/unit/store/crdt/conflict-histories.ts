/**
 * Random histories of one entry, against a ledger of what its users have typed. Devices edit, put,
 * resolve, delete, undo and reset, in two tabs, with wrong clocks, after restores and in copied profiles.
 * The pages are the real formats. Siblings are kept as Dynamo keeps them: a write supersedes what it
 * has read.
 */
import { unknownDot } from '../../../../src/dynamo/core/versions/dot.ts'
import type { RequestId } from '../../../../src/dynamo/core/identifiers.ts'
import assert from 'node:assert/strict'
import { prng, type Prng } from '../../../../src/dynamo/core/prng.ts'
import { storedRequest } from '../../../../src/dynamo/core/stored-request.ts'
import { emptyContext } from '../../../../src/dynamo/core/versions/causal-context.ts'
import type { Sibling } from '../../../../src/dynamo/core/versions/record.ts'
import {
  rewriteMarkers,
  withoutYieldingRewrites
} from '../../../../src/dynamo/core/versions/rewrites.ts'
import type { Conflict, Resolution } from '../../../../src/store/api/conflicts.ts'
import type { SiblingInfo } from '../../../../src/store/api/requests.ts'
import { Actors } from '../../../../src/store/crdt/actors.ts'
import * as types from '../../../../src/store/crdt/data-types.ts'
import { DeletedEntries } from '../../../../src/store/crdt/deleted-entries.ts'
import {
  dataTypeFormat,
  rewrites,
  type Decoded,
  type Format
} from '../../../../src/store/peer/collections/formats.ts'
import {
  mergedWithUnseen,
  outdatedCopy
} from '../../../../src/store/peer/collections/put-on-copy.ts'
import type { UpdateRound } from '../../../../src/store/sync/requests/update.ts'
import { valueAt, withValueAt } from '../../../../src/store/support/value-path.ts'
import { requestOf } from './pages.ts'

/** The modules of one release. */
export const today = { Actors, DeletedEntries, dataTypeFormat, types }
export type Release = typeof today

export interface Story {
  readonly steps: number
  readonly acts: readonly Act[]
  /** The release of one of the devices. */
  readonly oldRelease?: Release
  /** True if so few pages write that no stamp forgets one. Then no conflict may be false. */
  readonly isExact?: boolean
  /** True if all type into one field, so that its values pile up. */
  readonly isCrowded?: boolean
}

export const edits = ['update', 'update', 'put', 'restate', 'tick', 'count', 'resolve'] as const
export const removals = ['remove key', 'delete', 'undo', 'regret', 'regret key'] as const
export const mishaps = [
  'reload',
  'reload',
  'backup',
  'restore',
  'stale read',
  'copy profile',
  'set clock'
] as const
/** Only a page of today's release makes these. */
const laterActs = ['put online', 'revert', 'reset'] as const
type Act = (typeof edits | typeof removals | typeof mishaps | typeof laterActs)[number]

export const stories: Record<string, Story> = {
  'three pages lose no text, show no false conflict, and name each writer': {
    steps: 40,
    // A restated value is rightly back, and so is a dismissed one beside an edit that never saw it.
    acts: [...edits.filter(act => act !== 'restate' && act !== 'resolve'), 'set clock'],
    isExact: true
  },
  'no text is lost and counts add up, through visits, restores and wrong clocks': {
    steps: 60,
    acts: [...edits, ...mishaps]
  },
  'the replaced texts of an app that exempts its fields are no conflicts': {
    steps: 20,
    acts: ['update', 'count'],
    oldRelease: { ...today, types: { ...types, text: () => types.lastWriteWins(types.text()) } },
    isExact: true
  },
  'a choice or a stale read loses none of many titles': {
    steps: 40,
    acts: ['update', 'update', 'update', 'resolve', 'backup', 'stale read'],
    isCrowded: true
  },
  'an undo loses no edit that has revived its entry': {
    steps: 40,
    acts: ['update', 'update', 'update', 'regret']
  },
  'the undo of a removed key brings no replaced text back, not even as a conflict': {
    steps: 40,
    acts: ['update', 'update', 'update', 'regret key'],
    isExact: true
  },
  'dismissals lose no text beside deletes and removed keys': {
    steps: 60,
    acts: ['update', 'update', 'update', 'resolve', 'resolve', 'remove key', 'delete']
  },
  'no text is lost beside deletes and undos': {
    steps: 60,
    acts: [...edits, ...edits, ...removals, 'undo', ...laterActs, ...mishaps]
  },
  'a put keeps the texts that only the owners have, also where its device has no entry': {
    steps: 20,
    acts: ['put online', 'put online', 'update', 'update', 'delete']
  },
  'a put of the deleted value takes effect on the revived entry, and loses no text': {
    steps: 40,
    acts: ['update', 'update', 'update', 'revert']
  },
  'no text that a reset has replaced comes back': {
    steps: 20,
    acts: ['update', 'update', 'update', 'tick', 'count', 'reset']
  }
}

const typeOf = ({ types: { counter, flag, map, record, text } }: Release) =>
  record({
    title: text(),
    isDone: flag(),
    hours: counter(),
    address: record({ city: text() }),
    rooms: map(record({ name: text(), isDone: flag() }))
  })
type Job = ReturnType<ReturnType<typeof typeOf>['read']>
const newJob: Job = { title: '', isDone: false, hours: 0, address: { city: '' }, rooms: {} }
/** Only an id of this form is stored inside a stamp. */
const names = ['Ada', 'Ben', 'Cem', 'Dan'].map(name => `12D3KooW${name.padEnd(44, 'x')}`)
const rooms = ['hall', 'a.b']
const textPaths = [['title'], ['address', 'city'], ...rooms.map(room => ['rooms', room, 'name'])]
const reader = dataTypeFormat({ of: typeOf(today) })

interface Write {
  readonly sibling: SiblingInfo
  /** The sibling as a replica has it. */
  readonly stored: Sibling
  /** Only for a rewrite that is known as one: the edits that it restates. */
  readonly restated: ReadonlySet<Write> | undefined
  readonly superseded: ReadonlySet<Write>
}

interface Page {
  readonly actors: Actors
  readonly format: Format<Job>
  deleted?: Job | undefined
}

interface Device {
  readonly name: string
  readonly release: Release
  tabs: readonly Page[]
  writes: readonly Write[]
  backup: readonly Write[]
  clockLeadMs: number
}

const recordOf = (writes: readonly Write[]) => ({
  context: emptyContext,
  siblings: writes.map(({ stored }) => stored)
})
function latestOf(writes: readonly Write[]): readonly Write[] {
  const latest = [...new Set(writes)].filter(
    write => !writes.some(other => other.superseded.has(write))
  )
  const { siblings } = withoutYieldingRewrites(recordOf(latest))
  return latest.filter(({ stored }) => siblings.includes(stored))
}
const siblingsOf = ({ writes }: Device): readonly SiblingInfo[] =>
  writes.map(({ sibling }) => sibling)
const reads = new WeakMap<readonly Write[], Decoded<Job>>()
function read(writes: readonly Write[]): Decoded<Job> {
  const decoded = reads.get(writes) ?? reader.read(writes.map(({ sibling }) => sibling))
  reads.set(writes, decoded)
  return decoded
}
const conflictsOf = (writes: readonly Write[]): readonly Conflict[] =>
  Object.values(read(writes).conflicts ?? {}).flatMap(each => each ?? [])

/** The texts that a reader finds at or below `path`, as the value or as a conflict. */
function textsAt(writes: readonly Write[], path: readonly string[]): readonly unknown[] {
  const isBelow = (other: readonly string[]) => path.every((name, at) => name === other[at])
  return [
    ...textPaths.filter(isBelow).map(each => valueAt(read(writes).value, each)),
    ...conflictsOf(writes).flatMap(each => (isBelow(each.path) ? [each.value] : []))
  ]
}

class History {
  readonly #random: Prng
  readonly #story: Story
  readonly #devices: readonly Device[]
  readonly #all: Write[] = []
  /** Each text that was typed, with its writer. */
  readonly #typed = new Map<unknown, string>()
  /** The texts that somebody has replaced or deleted, who had them on her screen. */
  readonly #replaced = new Set<unknown>()
  #hours = 0
  #wallMs = 1_800_000_000_000
  conflictsSeen = 0

  constructor(seed: number, story: Story) {
    this.#random = prng(seed)
    this.#story = story
    this.#devices = names.slice(story.isExact ? 1 : 0).map(name => {
      const release = (name === names.at(-1) && story.oldRelease) || today
      const tabs = this.#open(name, release)
      return { name, release, tabs, writes: [], backup: [], clockLeadMs: 0 }
    })
  }

  play(): void {
    for (let step = 0; step < this.#story.steps; step++) {
      const device = this.#pick(this.#devices)
      if (this.#random.below(2) === 0) this.#sync(device)
      // Some edits share a millisecond.
      this.#wallMs += this.#random.below(3) * 1000
      this.#act(device, this.#pick(device.tabs), this.#pick(this.#story.acts))
      // Whatever was written may yet arrive, also from before a restore.
      this.#check(latestOf(this.#all))
    }
  }

  #sync(device: Device): void {
    device.writes = latestOf([...device.writes, ...this.#pick(this.#devices).writes])
  }

  #pick<Each>(all: readonly Each[]): Each {
    return all[this.#random.below(all.length)] as Each
  }

  #open(peerId: string, release: Release): readonly Page[] {
    const bytes = (length: number) => Uint8Array.from({ length }, () => this.#random.below(256))
    const site = { list: 'jobs', id: '7', nowMs: () => this.#wallMs, amend: () => undefined }
    return Array.from({ length: this.#story.isExact ? 1 : 2 }, () => {
      const of = typeOf(release)
      const undo = new release.DeletedEntries().of(site, of)
      return {
        actors: new release.Actors({ peerId, hasRefused: false }, { bytes }),
        format: release.dataTypeFormat({ of }, undefined, undefined, undefined, undo)
      }
    })
  }

  #act(device: Device, page: Page, act: Act): void {
    const { value } = page.format.read(siblingsOf(device))
    const job = value ?? newJob
    const room = this.#pick(rooms)
    const write = (next: Job, isPut = false) => this.#write(device, page, next, isPut)
    // A page of an earlier release shows no conflict, and ends those of all that it states.
    const isOld = device.release !== today
    if (isOld && ['put', 'restate', 'undo'].includes(act)) this.#replace(device, [])
    switch (act) {
      case 'update':
      case 'put': {
        const path = this.#story.isCrowded ? ['title'] : this.#pick(textPaths)
        const isInRoom = path[0] === 'rooms'
        this.#replace(device, isOld && isInRoom ? path.slice(0, 2) : path)
        const empty = { name: '', isDone: false }
        const base = isInRoom ? { ...job, rooms: { [String(path[1])]: empty, ...job.rooms } } : job
        return write(withValueAt(base, path, this.#type(device)), act === 'put')
      }
      case 'restate':
        return value && write(value, true)
      case 'tick': {
        if (job.rooms[room] === undefined) return write({ ...job, isDone: !job.isDone })
        if (isOld) this.#replace(device, ['rooms', room])
        return write(withValueAt(job, ['rooms', room, 'isDone'], !job.rooms[room].isDone))
      }
      case 'count':
        this.#hours += 1
        return write({ ...job, hours: job.hours + 1 })
      case 'resolve':
        return isOld ? undefined : this.#resolve(device, page)
      case 'remove key': {
        const { [room]: _removed, ...rest } = job.rooms
        this.#replace(device, ['rooms', room])
        return value && write({ ...job, rooms: rest })
      }
      case 'regret key': {
        const { [room]: removed, ...rest } = job.rooms
        if (removed === undefined) return
        const isPut = this.#random.below(2) === 0
        // A page of an earlier release states the key anew, and by a put all other fields too.
        if (isOld) this.#replace(device, isPut ? [] : ['rooms', room])
        write({ ...job, rooms: rest })
        return write(job, isPut)
      }
      case 'delete':
        this.#replace(device, [])
        page.deleted = value
        page.format.noteDelete?.(siblingsOf(device))
        return this.#store(device, undefined)
      case 'undo':
        return this.#undo(device, page)
      case 'regret':
        this.#act(device, page, 'delete')
        this.#sync(device)
        return this.#act(device, page, 'undo')
      case 'put online':
        return this.#putOnline(device, page, job)
      case 'revert':
        return this.#revert(device, page)
      case 'reset':
        return this.#reset(device, page)
      case 'set clock':
        device.clockLeadMs = this.#pick([0, -3_600_000, 86_400_000])
        return
      case 'backup':
        device.backup = device.writes
        return
      case 'stale read':
        // An owner that lags answers, so the page builds on less than it has written.
        device.writes = device.backup
        return
      case 'copy profile':
      case 'restore':
        device.writes = act === 'restore' ? device.backup : this.#pick(this.#devices).backup
        device.tabs = this.#open(device.name, device.release)
        return
      case 'reload':
        device.tabs = this.#open(device.name, device.release)
    }
  }

  /** An old page has an undo only for an entry that is still deleted, or that an edit has revived. */
  #undo(device: Device, page: Page): void {
    const { deleted } = page
    if (deleted === undefined) return
    const { value } = read(device.writes)
    const isRevived = deleted.title !== '' && textsAt(device.writes, []).includes(deleted.title)
    if (value === undefined || isRevived || device.release === today)
      this.#write(device, page, deleted, true)
  }

  /** The owners answer her put with writes that she has not read. */
  #putOnline(device: Device, page: Page, job: Job): void {
    const { format, actors } = page
    const copy = siblingsOf(device)
    this.#replace(device, ['title'])
    this.#sync(device)
    const siblings = siblingsOf(device)
    const base = outdatedCopy(format, { siblings, copy } as UpdateRound) ?? siblings
    const writer = actors.writer('7', this.#wallMs + device.clockLeadMs, true)
    const own = format.write(base, { ...job, title: this.#type(device) }, writer)
    const siblingOf = (value: Uint8Array) => ({ value, dot: 'ab', requestId: '' }) as SiblingInfo
    page.deleted = undefined
    this.#store(device, mergedWithUnseen(format, { base, own }, siblings, siblingOf))
    writer.noteSuccess()
  }

  /** She deletes the entry, reads what has revived it, and saves a form with the deleted value. */
  #revert(device: Device, page: Page): void {
    this.#act(device, page, 'delete')
    const typed = structuredClone(page.deleted)
    this.#sync(device)
    page.format.read(siblingsOf(device))
    if (typed === undefined) return
    this.#write(device, page, typed, true)
    for (const path of textPaths.filter(each => valueAt(typed, each) !== undefined))
      assert.equal(valueAt(read(device.writes).value, path), valueAt(typed, path), 'it is ignored')
  }

  /** A delete and a put in one batch. A friend's edit may bring back all that it has deleted. */
  #reset(device: Device, page: Page): void {
    const before = device.writes
    const job = { ...newJob, title: this.#type(device) }
    this.#replace(device, [])
    page.format.noteDelete?.(siblingsOf(device))
    page.format.noteReset?.()
    this.#write(device, page, job, true, undefined, [])
    const { value, conflicts } = read([...before, ...device.writes])
    assert.deepEqual([value, conflicts], [job, undefined])
  }

  /** She looks at a conflict, further edits may arrive, and then she chooses or dismisses. */
  #resolve(device: Device, page: Page): void {
    const all = conflictsOf(device.writes).filter(({ value }) => typeof value === 'string')
    if (all.length === 0) return
    const conflict = this.#pick(all)
    const hasNews = this.#random.below(2) === 0
    if (hasNews) this.#sync(device)
    const { value } = read(device.writes)
    if (value === undefined || valueAt(value, conflict.path) === undefined) return
    const choice = this.#random.below(2) === 0 ? undefined : { value: this.#type(device) }
    this.#replaced.add(conflict.value)
    if (choice) this.#replaced.add(conflict.shown.value)
    const next = choice ? withValueAt(value, conflict.path, choice.value) : value
    const before = device.writes
    this.#write(device, page, next, false, { conflicts: [conflict], choice })
    if (!choice && !hasNews)
      assert.ok(
        rewrites.has(device.writes[0]?.sibling.value ?? Uint8Array.of()),
        'it is no rewrite'
      )
    if (!choice) this.#mustYieldToDelete(before, device.writes)
    if (!hasNews)
      assert.ok(!textsAt(device.writes, conflict.path).includes(conflict.value), 'it has not ended')
  }

  /** Somebody deletes what the dismissal was made to, and nothing may be left. */
  #mustYieldToDelete(before: readonly Write[], [dismissal]: readonly Write[]): void {
    if (dismissal?.restated === undefined) return
    const seen = before.flatMap(({ stored }) => [stored, ...stored.superseded])
    const tombstone = {
      request: 'delete',
      value: undefined,
      superseded: seen
    } as unknown as Sibling
    const record = { context: emptyContext, siblings: [dismissal.stored, tombstone] }
    assert.deepEqual(withoutYieldingRewrites(record).siblings, [tombstone])
  }

  #type({ name, release }: Device): string {
    const text = `${name.slice(8, 11)} ${this.#all.length}`
    // Among unstamped values the latest wins, as it did in their release.
    if (release === today) this.#typed.set(text, name)
    return text
  }

  #replace({ writes }: Device, path: readonly string[]): void {
    for (const text of textsAt(writes, path)) this.#replaced.add(text)
  }

  #write(
    device: Device,
    page: Page,
    job: Job,
    isPut: boolean,
    resolution?: Resolution,
    siblings = siblingsOf(device)
  ): void {
    if (isPut) page.format.notePut?.(job)
    const writer = page.actors.writer('7', this.#wallMs + device.clockLeadMs, isPut)
    const compute = () => page.format.write(siblings, job, { ...writer, resolution })
    // An edit may be computed for the screen, and again for the owners.
    if (this.#random.below(4) === 0) compute()
    page.deleted = undefined
    this.#store(device, compute())
    writer.noteSuccess()
  }

  #store(device: Device, value: Uint8Array | undefined): void {
    const requestId = requestOf(String(this.#all.length))
    const sibling = { value, dot: 'ab', requestId, writer: device.name } as SiblingInfo
    const superseded = new Set(device.writes.flatMap(each => [each, ...each.superseded]))
    const request = storedRequest(requestId as RequestId, value)
    const yieldsTo = value && rewrites.get(value)
    const names = [
      ...(yieldsTo ? rewriteMarkers(recordOf(device.writes), request, yieldsTo) : []),
      ...[...superseded].map(({ stored }) => stored.request)
    ]
    const stored = {
      request,
      value,
      superseded: names.map(name => ({ request: name, dot: unknownDot }))
    }
    const values = device.writes.filter(each => each.sibling.value !== undefined)
    const all = new Set(values.flatMap(each => [...(each.restated ?? [each])]))
    // A rewrite can name four writes. With more, it is an ordinary write.
    const restated = yieldsTo && all.size <= 4 ? all : undefined
    device.writes = [{ sibling, superseded, restated, stored: stored as unknown as Sibling }]
    this.#all.push(...device.writes)
  }

  #check(writes: readonly Write[]): void {
    const { acts, isExact, oldRelease } = this.#story
    const { value, error, conflicts } = read(writes)
    assert.equal(error, undefined)
    const found = textsAt(writes, [])
    for (const text of this.#typed.keys())
      assert.ok(found.includes(text) || this.#replaced.has(text), `"${String(text)}" is lost`)
    for (const conflict of conflictsOf(writes)) {
      this.conflictsSeen++
      assert.notDeepEqual(conflict.value, conflict.shown.value)
      const typist = this.#typed.get(conflict.value)
      // An old page does not say which stamped text it replaces, so such a text may come back.
      if (!isExact || (oldRelease !== undefined && typist !== undefined)) continue
      assert.ok(!this.#replaced.has(conflict.value), `"${String(conflict.value)}" is back`)
      if (typist !== undefined) assert.equal(conflict.writer, typist)
    }
    if (!acts.includes('delete') && !acts.includes('reset'))
      assert.equal(value?.hours ?? 0, this.#hours)
    const reversed = read(writes.toReversed())
    assert.deepEqual([reversed.value, reversed.conflicts], [value, conflicts])
    if (oldRelease === undefined) return
    const oldReader = oldRelease.dataTypeFormat({ of: typeOf(oldRelease) })
    assert.deepEqual(oldReader.read(writes.map(({ sibling }) => sibling)).value, value)
  }
}

/** Plays these seeds, and returns how many conflicts their readers have met. */
export function playHistories(seeds: readonly number[], story: Story): number {
  return seeds.reduce((sum, seed) => {
    const history = new History(seed, story)
    try {
      history.play()
    } catch (cause) {
      throw new Error(`seed ${seed}: ${String(cause)}`, { cause })
    }
    return sum + history.conflictsSeen
  }, 0)
}
