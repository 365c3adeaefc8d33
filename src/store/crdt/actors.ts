/**
 * Allocates the *actors* of the CRDTs, which the literature calls replica ids. An actor is the
 * author of edits of a counter, a set or a map. A counter stores one count for each actor, and an
 * actor's next edit replaces its count. So an actor may continue only from its own last edit. If it
 * counted 5, then read a value that still has its 3 and added 1, it would store 4.
 *
 * A disk cannot tell what the last edit was, because it may have been restored or copied. So an
 * actor lives in memory, and ends with its page or process. It also ends in two more cases, and the
 * next edit begins a new actor:
 *
 * - The value read lacks its last edit, as after a stale read, a refused write or a delete.
 * - Something that it wrote has been removed with a map's key. A concurrent edit may bring that key
 *   back with the actor's old count, which a later count of the same actor would replace.
 *
 * An actor's name says on which device it began, and when. That lets a device retire its old actors
 * (`retirement.ts`).
 *
 * `seen` is a value's version vector: the last counter of each actor. Under a device's own name, it
 * has the time up to which that device's actors are *retired*, and no longer listed one by one. An
 * actor's *trace* is the sum of the counters of its last edits in each entry of the value's maps.
 * Only the removal of a key makes it smaller. So an actor notices the second case when its trace
 * differs from the one that its last edit left.
 */
import { toBase64Url } from '../../dynamo/core/bytes/bytes.ts'
import { sha256 } from '../../dynamo/core/bytes/hash.ts'
import {
  deviceActorsBesideRefusedMax,
  deviceActorsMax,
  editedEntriesMax
} from '../../dynamo/core/limits.ts'
import { RecentMap } from '../../dynamo/core/containers/recent-map.ts'
import type { Random } from '../../dynamo/ports/random.ts'
import type { Resolution } from '../api/conflicts.ts'
import type { Dotted, NewValue } from '../api/data-types.ts'
import { utf8 } from '../support/text.ts'
import { bylineOf, tagOfPeer } from './bylines.ts'
import { Runs, tagOf } from './stamps.ts'

export interface EditDot {
  readonly actor: string
  readonly counter: number
}

/** Who makes one write, when, and under which dot. */
export interface Writer {
  /** The peer that makes the edit. It is missing if no user makes it. */
  readonly peerId?: string
  /** The prefix of the names of this device's actors. */
  readonly device: string
  /**
   * How many of this device's newest actors are not retired, and so keep counts of their own
   * (`retirement.ts`).
   */
  readonly actorsMax: number
  /**
   * True with full replication. Actors are then retired only once a value is so large that it might
   * outgrow the limit on values.
   */
  readonly retiresLate: boolean
  readonly wallMs: number
  /** Tells this edit from the others of its page, however often it is computed. */
  readonly number: number
  /** True for a put, which may state the whole value. An update states only what it changes. */
  readonly isPut: boolean
  /** The conflicts that the edit ends. */
  readonly resolution?: Resolution | undefined
  /** Stamps a register's value (`stamps.ts`), in an entry of this schema version, or a new one. */
  readonly stamp?: (value: NewValue, version: number, isNewEntry: boolean) => Dotted
  /**
   * A stamp names its writer by a short tag, and a *byline* gives the peer id for a tag
   * (`bylines.ts`). These are the bylines for the stamps that this edit has made.
   */
  readonly bylines?: readonly string[]
  /** The name of the request, if the caller has given an id. */
  readonly request: string | undefined
  /**
   * The dot for an edit of a value that has `seen` these actors. `traceOf` tells how much of an
   * actor's work is in the value's maps (`removals.ts`).
   */
  nextDot(seen: ReadonlyMap<string, number>, traceOf: (actor: string) => number): EditDot
  /** Records the trace that the actor must find at its next edit, if it is to continue. */
  expectTrace(trace: number): void
  /** True for an edit whose call is known to have succeeded, so that nobody will repeat it. */
  hasSucceeded(dot: EditDot): boolean
  /** Records that the call of this edit has succeeded. */
  noteSuccess(): void
}

/** What the edit of a store needs of its writer. */
export type EditWriter = Omit<
  Writer,
  'number' | 'device' | 'actorsMax' | 'retiresLate' | 'noteSuccess'
>

/** An actor after one of its edits. */
interface ActorState extends EditDot {
  readonly atMs: number
  readonly trace: number
}

export interface Origin {
  readonly device: string
  /**
   * When the actor began. It is later than the start of every actor of the device that its first
   * edit had seen.
   */
  readonly beganMs: number
}

/**
 * The edit of a retired actor is lost, so a page stops using an actor well before its device could
 * retire it: once it is not among the device's `newestActors`. A page also stops using it after a
 * pause, because a page that has slept may not know of newer actors.
 */
const reuseLimits = { pauseMs: 3_600_000, newestActors: (deviceActorsMax * 2) / 3 } as const

/**
 * An actor's name has the device, a full stop, its start time in base 36, and four random
 * characters.
 */
const actorName = /^([\w-]{6})\.([\da-z]{1,10})[\w-]{4}$/

interface ActingPeer {
  readonly peerId: string
  /**
   * True while the outbox has a refused write. The device's later edits do not contain that write,
   * and the app may retry it at any time. Its edit would be lost if its actor had been retired by
   * then, so the device keeps many more actors unretired.
   */
  readonly hasRefused: boolean
}

/** The actors of one page or process. */
export class Actors {
  readonly #peer: ActingPeer
  readonly #random: Random
  readonly #retiresLate: boolean
  readonly #lastStates = new RecentMap<string, ActorState>(editedEntriesMax)
  readonly #succeeded = new RecentMap<string, true>(editedEntriesMax)
  readonly #runs: Runs
  #edits = 0

  constructor(peer: ActingPeer, random: Random, { retiresLate = false } = {}) {
    this.#retiresLate = retiresLate
    this.#peer = peer
    this.#random = random
    this.#runs = new Runs(random)
  }

  /** The writer for one edit of the entry with this key. */
  writer(
    key: string | readonly string[],
    wallMs: number,
    isPut: boolean,
    request?: string
  ): Writer {
    const entry = (): string => JSON.stringify(key)
    const nowMs = Math.floor(wallMs)
    const device = deviceOf(this.#peer.peerId)
    /** The state of this edit's actor before the edit. */
    let previous: ActorState | undefined
    const nextDot: Writer['nextDot'] = (seen, traceOf) => {
      const mayContinue = (state: ActorState | undefined, known = seen): state is ActorState =>
        state !== undefined &&
        isStillUsable(state, known, nowMs) &&
        traceOf(state.actor) === state.trace
      // An edit is made again when the value has changed under it. It keeps its dot, if that is
      // still its actor's next. So it counts once, even if both of its forms were stored. Otherwise
      // the edit continues the entry's last actor, or begins a new one.
      // A new actor is not in `seen` yet, so it is added here with the counter 0.
      if (
        previous === undefined ||
        !mayContinue(previous, new Map([[previous.actor, 0], ...seen]))
      ) {
        const last = this.#lastStates.get(entry())
        previous = mayContinue(last) ? last : this.#newActor(device, seen, nowMs)
      }
      return { actor: previous.actor, counter: previous.counter + 1 }
    }
    const number = ++this.#edits
    const { peerId, hasRefused } = this.#peer
    const bylines: string[] = []
    return {
      number,
      bylines,
      peerId,
      device,
      actorsMax: hasRefused ? deviceActorsBesideRefusedMax : deviceActorsMax,
      retiresLate: this.#retiresLate,
      wallMs: nowMs,
      isPut,
      request,
      nextDot,
      stamp: (value, version, isNewEntry) => {
        const stamped =
          (isNewEntry ? this.#runs.stampFirst(number, version, value) : undefined) ??
          this.#runs.stamp(tagOfPeer(peerId), number, version, value)
        const tag = tagOf(stamped)
        if (!bylines.some(byline => byline.startsWith(tag))) bylines.push(bylineOf(peerId, tag))
        return stamped
      },
      expectTrace: trace => {
        if (previous === undefined) return
        const { actor, counter } = previous
        this.#lastStates.set(entry(), { actor, counter: counter + 1, atMs: nowMs, trace })
      },
      hasSucceeded: ({ actor, counter }) => this.#succeeded.get(actor + counter) === true,
      noteSuccess: () => {
        if (previous !== undefined)
          this.#succeeded.set(previous.actor + (previous.counter + 1), true)
      }
    }
  }

  /** A new actor begins later than all of the device's actors in `seen`, retired ones included. */
  #newActor(device: string, seen: ReadonlyMap<string, number>, nowMs: number): ActorState {
    const newestMs = startTimesOf(device, seen)[0] ?? 0
    const retiredUntilMs = seen.get(device) ?? 0
    const beganMs = Math.max(nowMs, newestMs + 1, retiredUntilMs + 1)
    const actor = `${device}.${beganMs.toString(36)}${toBase64Url(this.#random.bytes(3))}`
    return { actor, counter: 0, atMs: nowMs, trace: 0 }
  }
}

/** Caches the last result, because each edit asks, and most processes are one device. */
let lastDevice: { readonly peerId: string; readonly name: string } | undefined

/** Returns the prefix of the names of a device's actors. */
export function deviceOf(peerId: string): string {
  if (lastDevice?.peerId !== peerId)
    lastDevice = { peerId, name: toBase64Url(sha256(utf8(peerId))).slice(0, 6) }
  return lastDevice.name
}

/**
 * True if the value has the actor's very last edit, and the actor is within the `reuseLimits`: it
 * has not paused for long, and is among the newest actors of its device.
 */
function isStillUsable(
  { actor, counter, atMs }: ActorState,
  seen: ReadonlyMap<string, number>,
  nowMs: number
): boolean {
  const origin = originOf(actor)
  if (
    origin === undefined ||
    seen.get(actor) !== counter ||
    Math.abs(nowMs - atMs) >= reuseLimits.pauseMs
  )
    return false
  const rank = startTimesOf(origin.device, seen).indexOf(origin.beganMs)
  return rank >= 0 && rank < reuseLimits.newestActors
}

/**
 * Parses an actor's name. Returns `undefined` for the actors of upgrades and of release 0.1.0,
 * whose names have no device.
 */
export function originOf(actor: string): Origin | undefined {
  const [, device, time] = actorName.exec(actor) ?? []
  return device === undefined || time === undefined
    ? undefined
    : { device, beganMs: Number.parseInt(time, 36) }
}

/** Returns the start times of a device's actors that are not retired, the newest first. */
export function startTimesOf(device: string, seen: ReadonlyMap<string, number>): readonly number[] {
  const retiredMs = seen.get(device) ?? 0
  return [...seen.keys()]
    .map(actor => (actor.startsWith(device) ? (originOf(actor)?.beganMs ?? 0) : 0))
    .filter(beganMs => beganMs > retiredMs)
    .sort((a, b) => b - a)
}

/** True if the actor began no later than the time up to which its device's actors are retired. */
export function isRetired(actor: string, seen: ReadonlyMap<string, number>): boolean {
  const origin = originOf(actor)
  return origin !== undefined && origin.beganMs <= (seen.get(origin.device) ?? 0)
}

export function hasSeen(seen: ReadonlyMap<string, number>, [actor, counter]: Dotted): boolean {
  return counter <= (seen.get(actor) ?? 0) || isRetired(actor, seen)
}
