/** What every step of a user's work tells the ledger. */
import type { Work, WorkKind } from './ledger.ts'
import type { Screen } from './screen.ts'

/** Resolves when the user has been told that her work is taken. `entry` is that of her errand. */
export type Step = (screen: Screen, entry: string) => Promise<void>

export function begin({ page, account }: Screen, kind: WorkKind, place?: string): Work {
  const work = page.device.world.ledger.begin(kind, account, page, place)
  page.note(`begins ${work.token} ${place ?? ''}`)
  return work
}

/** The work is accepted when the call resolves. */
export async function taken(
  screen: Screen,
  works: readonly Work[],
  call: Promise<unknown>
): Promise<void> {
  const { page } = screen
  await call
  if (page.isOver) return
  for (const work of works) {
    page.note(`has taken ${work.token} ${work.path ?? ''}`)
    page.device.world.ledger.accepted(work)
  }
  screen.look()
}
