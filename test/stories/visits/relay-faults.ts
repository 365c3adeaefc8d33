/**
 * Faults of a relay that keeps mailboxes, in a run of short visits (`visit-run.ts`). Each fault
 * hits one relay, before or during a visit. The faults of a device's link (`line-faults.ts`) run as
 * a further visit, which follows the current one.
 */
import type { Prng } from '../../../src/dynamo/core/prng.ts'
import type { RelayDisk, SimulatedRelay } from '../relay/simulated-relay.ts'
import { oneOf } from '../devices/habits.ts'
import type { RelayFaultKind } from '../fault-kinds.ts'
import { longSegment, playLineFault, slowViewer, tunnel, type LineFault } from './line-faults.ts'
import type { VisitScene } from './visit-scene.ts'
import type { Visit } from './visit.ts'

interface Stage {
  readonly scene: VisitScene
  readonly visit: Visit
  readonly random: Prng
}

/** Returns a description, or `undefined` if the fault is not possible now. */
type RelayAction = (stage: Stage, relay: SimulatedRelay) => string | undefined

export function hitRelay(stage: Stage, kind: RelayFaultKind): string | undefined {
  const { all } = stage.scene.relays
  const relay = oneOf(stage.random, all)
  const what = actions[kind](stage, relay)
  return what === undefined ? what : `relay ${all.indexOf(relay)} ${what}`
}

/** Restarts a relay on another disk. In half of the cases the pages are open by then. */
function restartOn(
  { scene, visit, random }: Stage,
  relay: SimulatedRelay,
  disk: RelayDisk
): string {
  const afterMs = random.below(2) * random.below(1500)
  scene.cluster.time.after(afterMs, () => {
    if (visit.isFaultOver) return
    relay.restart(disk)
    scene.relays.deliverable.clear()
  })
  return `after ${afterMs} ms`
}

function inNextVisit(fault: LineFault): RelayAction {
  return ({ scene, visit, random }) => {
    visit.afterwards = async () => {
      const friend = visit.friends.find(({ device }) => device.life !== 'lost')
      if (friend !== undefined) await playLineFault(scene, random, friend, fault)
    }
    return 'and all others, in a further visit'
  }
}

const actions: Readonly<Record<RelayFaultKind, RelayAction>> = {
  tunnel: inNextVisit(tunnel),
  'slow-viewer': inNextVisit(slowViewer),
  'long-segment': inNextVisit(longSegment),
  'no-socket': ({ visit }, relay) => {
    relay.offersSocket = false
    visit.afterwards = async () => void (relay.offersSocket = true)
    return 'for one visit'
  },
  'relay-away': (_stage, relay) => {
    relay.isAway = true
    return 'until somebody stays'
  },
  'relay-crash': ({ random }, relay) => {
    relay.writesUntilCrash = random.below(4)
    return `after ${relay.writesUntilCrash} writes`
  },
  'relay-rollback': (stage, relay) => {
    const { backups } = stage.scene.relays
    const backup = backups.get(relay)
    backups.set(relay, relay.snapshot())
    return backup === undefined ? 'saves a backup' : restartOn(stage, relay, backup)
  },
  'relay-replaced': (stage, relay) => restartOn(stage, relay, new Map()),
  'segment-lost': (stage, relay) => {
    const disk = new Map(relay.snapshot())
    if (disk.size === 0) return undefined
    disk.delete(oneOf(stage.random, [...disk.keys()]))
    return restartOn(stage, relay, disk)
  },
  'mailbox-full': ({ visit, random }, relay) => {
    const mailboxBytesMax = 1 + random.below(relay.storedBytes + 1000)
    const restartWith = (limits: SimulatedRelay['limits']): void => {
      relay.limits = limits
      relay.restart()
    }
    restartWith({ mailboxBytesMax })
    const { onClosed } = visit
    visit.onClosed = () => {
      onClosed?.()
      restartWith({})
    }
    return `at ${mailboxBytesMax} bytes`
  }
}
