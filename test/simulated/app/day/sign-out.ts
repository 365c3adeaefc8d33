/** A user signs out. If she is warned, she cancels or goes on. */
import { isStoreError } from '../../../../src/dynamo/core/errors.ts'
import { signOutOf, type Warning } from './app.ts'
import type { SignOut, Work } from './ledger.ts'
import type { Screen } from './screen.ts'
import { runErrand } from './work.ts'

export async function signOut(screen: Screen, answer: 'cancel' | 'go on'): Promise<void> {
  const { page, session, account } = screen
  const { device } = page
  const { scene, ledger, site, rights } = device.world
  const attempt: SignOut = { begunAtMs: scene.nowMs, wasCutOff: false, deletedAtMs: {} }
  const before = belongings(screen)
  const { cookie } = device
  const awaited = ledger.awaitedBy(account, page)
  const typed = ledger.begunBy(account).filter(({ kind }) => kind === 'text')
  device.signingOut = page
  account.signOuts.push(attempt)
  watchLink(screen, attempt)
  page.note('signs out')
  const confirm = async (warning: Warning): Promise<boolean> => {
    page.note(`is warned of ${JSON.stringify(warning)}: ${answer}`)
    await page.wait(scene.random.below(1500))
    if (answer === 'cancel') return false
    device.isLeaving = true
    giveUp(screen, warning, awaited)
    return true
  }
  const outcome = await signOutOf(session, confirm).catch((error: unknown) => {
    if (!isStoreError(error)) throw error
    page.note(`the sign-out fails with ${error.code}: ${error.message}`)
    return 'failed'
  })
  scene.count(`sign-out: ${outcome}${device.isLeaving ? ' after a warning' : ''}`)
  device.signingOut = undefined
  device.isLeaving = false
  if (outcome === 'completed') {
    // Text is on the screen as soon as it is typed, whether or not its save has succeeded.
    for (const work of typed) if (!work.page.isOver) work.acceptedAtMs ??= work.begunAtMs
    return page.reloadLater(0)
  }
  const now = belongings(screen)
  // A device drops the files that it has sent when its user loses their team.
  const isDropped = ({ team, arrivedAtMs }: Work): boolean =>
    team !== undefined && rights.wasStranger(team, account.user, arrivedAtMs ?? Infinity)
  const isUnwanted = (path: string): boolean =>
    ledger.all.some(work => work.path === path && (work.isGivenUp === true || isDropped(work)))
  const lost = before.filter(each => !now.includes(each) && !isUnwanted(each))
  if (site.loggedOut.has(cookie)) lost.push('the login')
  if ((await runErrand(screen, ['photo', 'put'])) === 'ERR_CLOSED') lost.push('the means to save')
  if (lost.length > 0)
    scene.found('CHANGED', `a ${outcome} sign-out has cost ${account.name} ${lost.join(', ')}`)
  if (page.screen === undefined) page.reloadLater()
}

/** What only a sign-out takes from a device. */
function belongings({ page: { device }, session }: Screen): string[] {
  const paths = [...device.files.values()].flatMap(rows =>
    [...rows.values()].flatMap(({ row }) => (row.kind === 'part' ? [] : row.path))
  )
  return [...paths, ...(session.peer.stopped().snapshot() === undefined ? ['the peer'] : [])]
}

/**
 * A warning gives up only what it has counted: each action and each file, and writes and text if it
 * names any. It need not have counted what was taken while the sign-out was under way.
 */
function giveUp({ page, account }: Screen, warning: Warning, awaited: readonly Work[]): void {
  const { ledger } = page.device.world
  const atRisk = ledger
    .begunBy(account)
    .filter(work => ledger.isAtRisk(work) && work.isGivenUp !== true)
  const isCounted = ({ kind }: Work): boolean => {
    if (kind === 'write' || kind === 'text') return warning.write > 0
    const onlyHere = awaited.filter(
      work => work.kind === kind && atRisk.includes(work) && isOnlyHere(work)
    )
    return warning[kind] >= Math.max(onlyHere.length, 1)
  }
  for (const work of atRisk) work.isGivenUp ||= !awaited.includes(work) || isCounted(work)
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
