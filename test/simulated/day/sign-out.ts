/** A user signs out. If she is warned, she cancels or goes on. */
import { isStoreError } from '../../../src/core/errors.ts'
import type { Warning } from './app.ts'
import type { SignOut, Work } from './ledger.ts'
import type { Screen } from './screen.ts'
import { runErrand } from './work.ts'

export async function signOut(screen: Screen, answer: 'cancel' | 'go on'): Promise<void> {
  const { page, app, account } = screen
  const { device } = page
  const { scene, ledger, site } = device.world
  const attempt: SignOut = { begunAtMs: scene.nowMs, wasCutOff: false, deletedAtMs: undefined }
  const before = belongings(screen)
  const { cookie } = device
  const counted = ledger.awaitedBy(account, page)
  device.signingOut = page
  account.signOuts.push(attempt)
  watchLink(screen, attempt)
  page.note('signs out')
  const confirm = async (warning: Warning): Promise<boolean> => {
    page.note(`is warned of ${JSON.stringify(warning)}: ${answer}`)
    await page.wait(scene.random.below(1500))
    if (answer === 'cancel') return false
    device.isLeaving = true
    giveUp(screen, warning, counted)
    return true
  }
  const outcome = await app.signOut(confirm).catch((error: unknown) => {
    if (!isStoreError(error)) throw error
    page.note(`the sign-out fails with ${error.code}: ${error.message}`)
    return 'failed'
  })
  scene.count(`sign-out: ${outcome}${device.isLeaving ? ' after a warning' : ''}`)
  device.signingOut = undefined
  device.isLeaving = false
  if (outcome === 'completed') return page.reloadLater(0)
  const now = belongings(screen)
  const lost = before.filter(each => !now.includes(each))
  if (site.loggedOut.has(cookie)) lost.push('the login')
  if ((await runErrand(screen, ['photo', 'put'])) === 'ERR_CLOSED') lost.push('the means to save')
  if (lost.length > 0)
    scene.found('CHANGED', `a ${outcome} sign-out has cost ${account.name} ${lost.join(', ')}`)
  if (page.screen === undefined) page.reloadLater()
}

/** What only a sign-out takes from a device. */
function belongings({ page: { device }, app }: Screen): string[] {
  const isKept = (path: string): boolean =>
    !device.world.ledger.all.some(work => work.path === path && work.isGivenUp === true)
  const paths = [...device.files.values()].flatMap(rows => [...rows.keys()]).filter(isKept)
  return [
    ...paths.map(path => `the file ${path}`),
    ...(app.peer.stopped().snapshot() === undefined ? ['the peer'] : [])
  ]
}

/**
 * A warning gives up only what it has counted: each action and each file, and writes and text if it
 * names any. It need not have counted what was taken while the sign-out was under way.
 */
function giveUp(screen: Screen, warning: Warning, counted: readonly Work[]): void {
  const { ledger } = screen.page.device.world
  const atRisk = ledger.all.filter(work => work.account === screen.account && ledger.isAtRisk(work))
  for (const work of atRisk) {
    const { length } = atRisk.filter(
      each => each.kind === work.kind && isOnlyHere(each) && counted.includes(each)
    )
    const isCounted =
      work.kind === 'action' || work.kind === 'file'
        ? warning[work.kind] >= Math.max(length, 1)
        : warning.write > 0
    const isLate =
      (work.acceptedAtMs ?? Infinity) >= (screen.account.signOuts.at(-1)?.begunAtMs ?? 0) - 1000 &&
      !counted.includes(work)
    if (isLate || (isCounted && counted.includes(work))) work.isGivenUp = true
  }
}

function isOnlyHere({ arrivedAtMs, listedUntilMs }: Work): boolean {
  return arrivedAtMs === undefined || listedUntilMs === Infinity
}

function watchLink(screen: Screen, attempt: SignOut): void {
  const { page, account } = screen
  const { device } = page
  const { scene, servers } = device.world
  attempt.wasCutOff ||=
    device.link !== 'up' || device.user !== account.user || servers.backEnd === undefined
  scene.after(100, () => device.signingOut === page && !page.isOver && watchLink(screen, attempt))
}
