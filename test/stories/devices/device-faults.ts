/**
 * Fault injection for users' devices: reloads, bad links, long absences, changes of the login,
 * restored backups, and new versions of the app.
 *
 * Each fault returns its description for the trace, or `undefined` if it is not possible now.
 */
import {
  drawDuration,
  undoLater,
  type FaultAction,
  type FaultScene
} from '../../../src/simulation/faults/fault-kinds.ts'
import type { DeviceFaultKind } from '../fault-kinds.ts'
import { reapedRememberedMs } from '../../../src/dynamo/core/limits.ts'
import type { Device, Outage } from './device.ts'
import type { Login } from './login.ts'
import type { Edit } from './edits.ts'
import type { Scene } from './scene.ts'

type DeviceAction = (fault: FaultScene, device: Device) => string | undefined

/** What the faults need of a run. */
export interface DeviceStage {
  readonly scene: Scene
  readonly devices: readonly Device[]
  /** Suspends all edits and faults for this long. */
  rest(forMs: number): void
}

export function deviceActions(stage: DeviceStage): Readonly<Record<DeviceFaultKind, FaultAction>> {
  const onDevice = (act: DeviceAction): FaultAction => {
    return fault => {
      const device = stage.devices[fault.random.below(stage.devices.length)]
      const what = device?.isOpen !== true ? undefined : act(fault, device)
      return what === undefined ? undefined : `${device?.name} ${what}`
    }
  }
  return {
    reload: onDevice(reload),
    'reload-mid-call': onDevice(reloadMidCall),
    'app-closed': onDevice((fault, device) => close(fault, device, drawDuration(fault))),
    offline: onDevice(outage('offline', 2)),
    'silent-link': onDevice(outage('silent', 1)),
    'lost-answers': onDevice(outage('deaf', 1)),
    'device-away': onDevice((fault, device) =>
      away(fault, device, fault.profile.longAbsenceMs * (1.2 + fault.random.fraction()))
    ),
    night: fault => night(fault, stage),
    'ticket-shrinks': onDevice(login('reader')),
    'login-expires': onDevice(login('visitor')),
    'login-fails': onDevice(login('signed out')),
    'device-restored': onDevice((fault, device) => restore(fault, device, stage.scene)),
    'device-lost': onDevice((_fault, device) => lose(device, stage.devices)),
    'app-upgrade': fault => release(fault, stage.devices)
  }
}

const reload: DeviceAction = (fault, device) => close(fault, device, fault.random.below(500))

/** The page crashes while it works on the user's next edit. */
const reloadMidCall: DeviceAction = ({ cluster, random, isOver }, device) => {
  const afterMs = random.below(2 ** random.below(9))
  device.onNextEdit = () =>
    cluster.time.after(afterMs, () => {
      if (isOver() || !device.isOpen) return
      device.close('crash', () => cluster.time.after(random.below(500), () => device.start()))
    })
  return `${afterMs} ms into its next edit`
}

/**
 * The second version of the app is released. Most devices load it at once, whether they have a
 * network or not.
 */
function release(fault: FaultScene, devices: readonly Device[]): string | undefined {
  const upgraded = devices.filter(({ version }) => version === 1 && fault.random.below(4) > 0)
  for (const device of upgraded) {
    device.version = 2
    if (device.isOpen) reload(fault, device)
  }
  return upgraded.length === 0 ? undefined : upgraded.map(({ name }) => name).join()
}

function close(
  { cluster, random, isOver }: FaultScene,
  device: Device,
  forMs: number,
  closed: () => void = () => undefined
): string {
  const how = random.below(2) === 0 ? 'stop' : 'crash'
  device.closedUntilMs = cluster.time.nowMs + forMs
  device.close(how, () => {
    if (!isOver()) closed()
    cluster.time.after(device.closedUntilMs - cluster.time.nowMs + 1, () => device.start())
  })
  return `by a ${how}, for ${Math.round(forMs)} ms`
}

function outage(kind: Outage, durationFactor: number): DeviceAction {
  return (fault, device) =>
    device.outage === undefined
      ? cut(fault, device, kind, drawDuration(fault) * durationFactor)
      : undefined
}

function cut({ cluster }: FaultScene, device: Device, kind: Outage, forMs: number): string {
  cluster.time.after(forMs, device.beginOutage(kind))
  return `${kind} for ${Math.round(forMs)} ms`
}

/** The app is closed, or is used without a network. */
function away(fault: FaultScene, device: Device, forMs: number): string {
  return device.outage === undefined && fault.random.below(2) === 0
    ? cut(fault, device, 'offline', forMs)
    : close(fault, device, forMs)
}

/**
 * One device is put away, and the others soon after. It comes back when the owners have reaped what
 * was deleted meanwhile, and no longer remember having done so. With all apps closed, that long
 * time costs little to simulate.
 */
function night(fault: FaultScene, stage: DeviceStage): string | undefined {
  const { cluster, random, profile, isOver } = fault
  const first = stage.devices[random.below(stage.devices.length)]
  const hadNight = stage.scene.faults.events.some(({ kind }) => kind === 'night')
  if (first?.isOpen !== true || hadNight || random.below(3) > 0) return undefined
  const eveningMs = 5000 + random.below(30_000)
  const nightMs = reapedRememberedMs + 2 * profile.longAbsenceMs
  cluster.time.after(eveningMs, () => {
    if (isOver()) return
    stage.rest(nightMs)
    for (const device of stage.devices)
      if (device.isOpen) close(fault, device, nightMs - random.below(10_000))
  })
  return (
    `${first.name} ${close(fault, first, eveningMs + nightMs)}, and the others ${eveningMs} ms ` +
    'later'
  )
}

function login(to: Login): DeviceAction {
  return (fault, device) => {
    if (device.profile.role !== 'client' || device.login !== 'user') return undefined
    const forMs = 2 * drawDuration(fault)
    // Half of these faults also cut the network, because only an edit that was accepted offline is
    // refused later. One that is made online fails at once.
    if (device.outage === undefined && fault.random.below(2) === 0)
      cut(fault, device, 'offline', forMs / 2)
    device.setLogin(to)
    fault.cluster.time.after(forMs, () => device.setLogin('user'))
    return `for ${forMs} ms`
  }
}

/**
 * The device's data is saved now, and put back a while later. What only the device had by then is
 * lost, through no fault of the store.
 */
function restore(fault: FaultScene, device: Device, scene: Scene): string {
  const backup = device.host.storage.snapshot()
  const savedAtMs = scene.nowMs
  const unconfirmed = device.unconfirmed()
  const putBack = (): void => {
    if (device.host.isRunning) return
    device.host.storage.restore(backup)
    for (const listener of device.onRestore) listener(savedAtMs)
    scene.trace(device.name, () => 'is restored from its backup')
    if (device.outage === undefined && fault.random.below(2) === 0)
      cut(fault, device, 'offline', drawDuration(fault))
    for (const screen of device.tabs.flatMap(({ screens }) => screens)) screen.forget(0)
    withdrawEditsSince(savedAtMs, scene.edits.by(device.name), unconfirmed)
  }
  return undoLater(fault, () =>
    fault.isOver() || !device.isOpen ? undefined : void close(fault, device, 100, putBack)
  )
}

/**
 * A restore may undo each edit that came after the backup, or was `unconfirmed` then. The checks
 * must no longer expect such an edit on its device.
 */
function withdrawEditsSince(
  savedAtMs: number,
  edits: readonly Edit[],
  unconfirmed: readonly Edit[]
): void {
  for (const edit of edits) {
    const savedMs = edit.kind === 'delete' ? edit.calledAtMs : edit.storedAtMs
    if (savedMs < savedAtMs && !unconfirmed.includes(edit)) continue
    edit.wasWithdrawn = true
    if (edit.confirmedAtMs === Infinity) edit.outcome = 'in doubt'
  }
}

/** A run loses one device at most. */
function lose(device: Device, devices: readonly Device[]): string | undefined {
  if (devices.some(({ life }) => life !== 'in use')) return undefined
  device.life = 'to be lost'
  return 'as soon as it says "on the server" again'
}
