/** What a user does. To add a kind of work, write its step, and put it into some errands. */
import { isStoreError } from '../../../../src/dynamo/core/errors.ts'
import { fileSteps } from './file-steps.ts'
import { entriesOf, marked } from './model.ts'
import { orderSteps } from './orders/steps.ts'
import type { Screen } from './screen.ts'
import { begin, taken, type Step } from './step.ts'
import { spotOfKey } from './teams/model.ts'
import { teamSteps } from './teams/steps.ts'
import { retitle } from './typing.ts'

const steps = {
  /** Edits an entry that other devices edit too. */
  edit(screen, entry) {
    const work = begin(screen, 'write', `jobs/${entry}`)
    return taken(
      screen,
      [work],
      entriesOf(screen.session.peer, 'jobs').update(entry, marked(work.token))
    )
  },

  /** Makes a new entry. */
  put(screen) {
    const work = begin(screen, 'write')
    const sheets = entriesOf(screen.session.peer, 'sheets')
    return taken(screen, [work], sheets.put(work.token.slice(1, -1), marked(work.token)()))
  },

  batch(screen, entry) {
    const { peer } = screen.session
    const [job, sheet] = [begin(screen, 'write', `jobs/${entry}`), begin(screen, 'write')]
    const call = peer.batch(batch => {
      batch.update(entriesOf(peer, 'jobs'), entry, marked(job.token))
      batch.put(entriesOf(peer, 'sheets'), sheet.token.slice(1, -1), marked(sheet.token)())
    })
    return taken(screen, [job, sheet], call)
  },

  async type(screen) {
    const { synced, doc } = screen
    if (synced?.status.snapshot().isLoaded !== true) return
    const work = begin(screen, 'text')
    doc.getText().insert(doc.getText().length, work.token)
    await taken(screen, [work], synced.saved())
  },

  retitle,
  ...fileSteps,
  ...teamSteps,
  ...orderSteps,

  submit: screen => send(screen, true),
  /** An action that waits for no file. */
  like: screen => send(screen, false),

  /** Retries or discards one of the problems that the page lists. */
  async resolve(screen) {
    const { scene, ledger } = screen.page.device.world
    const problems = screen.session.problems().snapshot()
    if (problems.length === 0) return
    const problem = scene.pick(problems)
    const decision = scene.pick(['retry', 'retry', 'discard'] as const)
    const works = screen.workOf(problem)
    screen.page.note(`${decision}: ${works.map(({ token }) => token).join(' ')}`)
    scene.count(`problem: ${decision}`)
    if (decision === 'discard') for (const work of works) work.isGivenUp = true
    if (decision === 'discard' && problem.kind === 'file' && problem.file.kind !== 'delete')
      ledger.discardedPaths.add(problem.file.path)
    if (decision === 'discard' && problem.kind === 'document' && !spotOfKey(problem.key))
      screen.synced = undefined
    await taken(screen, [], problem[decision]())
  }
} satisfies Record<string, Step>

export type StepName = keyof typeof steps

/** The user awaits each step of an errand, and gives the errand up when one fails. */
export const errands: readonly (readonly StepName[])[] = [
  ['edit'],
  ['put'],
  ['batch'],
  ['type', 'type'],
  ['retitle', 'like'],
  ['photo', 'edit'],
  ['photo', 'edit', 'submit'],
  ['edit', 'submit', 'edit'],
  ['put', 'batch', 'submit'],
  ['type', 'submit', 'type'],
  ['video', 'like'],
  ['photo', 'copy', 'submit'],
  ['move', 'view'],
  ['view', 'delete', 'submit'],
  ['submit', 'submit'],
  ['resolve'],
  ['resolve']
]

/** Resolves to the code of the error that has ended the errand, if one has. */
export async function runErrand(
  screen: Screen,
  errand: readonly StepName[]
): Promise<string | undefined> {
  const { page } = screen
  const { scene } = page.device.world
  const entry = scene.pick(['a', 'b', screen.account.user])
  for (const name of errand) {
    if (page.screen !== screen || page.device.isLeaving) return undefined
    scene.count(`work: ${name}`)
    try {
      await steps[name](screen, entry)
    } catch (error) {
      if (!isStoreError(error)) throw error
      page.note(`${name} fails with ${error.code}: ${error.message}`)
      scene.count(`failed call: ${error.code}`)
      return error.code
    }
    if (scene.oneIn(2)) await page.wait(scene.random.below(400))
  }
  return undefined
}

/** The back end refuses one action in six, for a while or for good. */
function send(screen: Screen, waitsForFiles: boolean): Promise<void> {
  const { scene, ledger } = screen.page.device.world
  const work = begin(screen, 'action')
  work.needs = ledger
    .awaitedBy(screen.account, screen.page)
    .filter(({ kind }) => kind !== 'action' && (waitsForFiles || kind !== 'file'))
  if (scene.oneIn(6)) work.refusedUntilMs = scene.nowMs + scene.pick([5000, Infinity])
  return taken(
    screen,
    [work],
    screen.session.actions.send('submit', { token: work.token }, { waitForFiles: waitsForFiles })
  )
}
