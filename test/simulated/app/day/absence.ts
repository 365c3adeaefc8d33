/** A user puts her device away at the moment when a state says "on the server". */
import type { Device } from './device.ts'
import type { Work } from './ledger.ts'
import type { Screen } from './screen.ts'

export interface Absence {
  /** Who has said so. */
  readonly speaker: string
  /** What the servers must now have, or carry out, without the device. */
  readonly works: readonly Work[]
}

/** The peer's state leaves files out. */
export function putAwayAtTheWord(screen: Screen, whose: 'peer' | 'session', act: () => void): void {
  const { page, session, account } = screen
  const { device } = page
  const { scene, ledger } = device.world
  const state = whose === 'peer' ? session.peer.sync() : session.sync()
  state.subscribe(word => {
    if (word !== 'on the server' || page.screen !== screen || page.isFrozen) return
    if (scene.isEnding || device.signingOut !== undefined) return
    const works = ledger
      .awaitedBy(account, page)
      .filter(({ kind }) => kind !== 'file' || whose === 'session')
    page.note(`is put away, because its ${whose} says "on the server"`)
    scene.count(`put away: at the word of the ${whose}`)
    device.absence = { speaker: `the ${whose} of ${page.name}`, works }
    for (const each of device.pages) each.close(scene.pick(['close', 'crash']))
    act()
  })
}

/** What a restore has taken, only the device can bring back. */
export function leftUndone({ absence, world: { ledger } }: Device): Work | undefined {
  return absence?.works.find(work =>
    work.kind === 'action'
      ? ledger.isAtRisk(work) && work.wasRefused !== true && ledger.restoredAtMs < work.begunAtMs
      : work.arrivedAtMs === undefined
  )
}

export function takeOutAgain(device: Device): void {
  const [work, { absence, world }] = [leftUndone(device), device]
  if (absence === undefined) return
  if (work !== undefined)
    world.scene.found(
      'LEFT-UNDONE',
      `${absence.speaker} has said "on the server", and ${work.token} still needs the device`
    )
  device.absence = undefined
  for (const tab of device.tabs.keys()) device.load(tab)
}
