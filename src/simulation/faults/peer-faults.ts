/**
 * Faults within a peer: crashes, pauses, wrong clocks and late timers.
 *
 * Each fault hits a random running peer, and returns a text for the run's trace. `undoLater`
 * schedules the end of a fault, and returns such a text too.
 */
import {
  drawRunning,
  startAgain,
  undoLater,
  type FaultAction,
  type FaultScene
} from './fault-kinds.ts'
import type { Prng } from '../../dynamo/core/prng.ts'
import type { SimulatedPeer } from '../cluster/simulated-peer.ts'

/**
 * A peer may pause for long only in the first ten minutes of a run, and later for five seconds at
 * most. Each pause holds up the clients, so a run with many long ones would hardly end.
 */
const longPausesUntilMs = 600_000
const pauseLaterMsMax = 5000

/** Crashes a peer between two events. */
export const crash: FaultAction = scene =>
  onPeer(scene, peer => {
    peer.crash()
    return undoLater(scene, () => startAgain(scene.cluster, peer.peer))
  })

/** Crashes a peer between two effects of one step, such as a disk write and a send. */
export const crashMidStep: FaultAction = scene =>
  onPeer(scene, peer => {
    const effects = scene.random.below(40)
    peer.crashBeforeEffect(effects, () =>
      undoLater(scene, () => startAgain(scene.cluster, peer.peer))
    )
    return `after ${effects} effects`
  })

/** Crashes a peer again and again, often before it has come up. */
export const crashLoop: FaultAction = scene =>
  onPeer(scene, peer => {
    const times = 2 + scene.random.below(4)
    crashAgain(scene, peer, times)
    return `${times} times`
  })

/**
 * Pauses a peer, including its timers. Each order of magnitude of the duration is equally likely.
 * The monotonic clock of a `'stopped'` peer runs on, and that of a peer that is `'asleep'` stops
 * too.
 */
export const pause: FaultAction = scene =>
  onPeer(scene, peer => {
    const { cluster, random, profile } = scene
    const longestMs = cluster.time.nowMs < longPausesUntilMs ? profile.pauseMsMax : pauseLaterMsMax
    const durationMs = Math.min(1 + random.below(2 ** (1 + random.below(20))), longestMs)
    const how = random.below(2) === 0 ? 'asleep' : 'stopped'
    peer.pause(durationMs, how)
    return `for ${durationMs} ms, ${how}`
  })

/**
 * Sets the wall clock wrong, or corrects it. A correct peer then differs only in the timestamps
 * that it writes.
 */
export const clockJump: FaultAction = scene =>
  onPeer(scene, peer => {
    const skewMs = scene.random.below(3) === 0 ? 0 : drawSkew(scene.random)
    const jumpMs = skewMs - peer.clock.wallSkewMs
    peer.clock.wallSkewMs = skewMs
    return `by ${jumpMs} ms`
  })

/**
 * Draws the error of a wall clock, forward or back. Its order of magnitude is drawn first, so it
 * ranges from milliseconds to years.
 */
export function drawSkew(random: Prng): number {
  const skewMs = random.below(2 ** random.below(33)) * (1 + random.below(100))
  return random.below(2) === 0 ? skewMs : -skewMs
}

/** Makes a clock run up to a tenth too fast or too slow, which is six seconds in a minute. */
export const clockDrift: FaultAction = scene =>
  onPeer(scene, peer => {
    peer.clock.ratePerMille = 900 + scene.random.below(201)
    return `to ${peer.clock.ratePerMille} per mille`
  })

/** Every timer fires up to a second after its time. */
export const lateTimers: FaultAction = scene =>
  onPeer(scene, peer => {
    peer.timerLatenessMs = 1000
    return undoLater(scene, () => peer.mendTimers())
  })

/** Timers fire once a second, or once a minute: a hidden tab. */
export const throttledTimers: FaultAction = scene =>
  onPeer(scene, peer => {
    peer.timerGrainMs = scene.random.below(3) === 0 ? 60_000 : 1000
    const duration = undoLater(scene, () => peer.mendTimers())
    return `to one in ${peer.timerGrainMs} ms ${duration}`
  })

/** Ends all faults of a peer, including pending ones. */
export function healPeer(peer: SimulatedPeer): void {
  peer.clock.ratePerMille = 1000
  peer.mendTimers()
  peer.resume()
  peer.crashBeforeEffect(Number.POSITIVE_INFINITY)
}

function crashAgain(scene: FaultScene, peer: SimulatedPeer, times: number): void {
  const { cluster, random } = scene
  if (scene.isOver() || times === 0) return startAgain(cluster, peer.peer)
  peer.crash()
  cluster.time.after(random.below(300), () => {
    startAgain(cluster, peer.peer)
    cluster.time.after(random.below(500), () => crashAgain(scene, peer, times - 1))
  })
}

function onPeer(scene: FaultScene, act: (peer: SimulatedPeer) => string): string | undefined {
  const peer = drawRunning(scene)
  return peer === undefined ? undefined : `${peer.peer} ${act(peer)}`
}
