/** What a user does. To add a kind of work, write its step, and put it into some errands. */
import { isStoreError } from '../../../src/core/errors.ts'
import type { Work, WorkKind } from './ledger.ts'
import { entriesOf, fileBytesMax, marked } from './model.ts'
import type { Screen } from './screen.ts'

/** Resolves when the user has been told that her work is taken. `entry` is that of her errand. */
type Step = (screen: Screen, entry: string) => Promise<void>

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

  /** One photo in twelve is too large for the server. */
  photo(screen) {
    const { scene } = screen.page.device.world
    const work = begin(screen, 'file')
    const blob = new Blob([work.token.padEnd(scene.oneIn(12) ? fileBytesMax + 1 : 500)])
    const adding = screen.session.files.add('photos', blob, { encrypt: scene.oneIn(4) })
    return taken(
      screen,
      [work],
      adding.then(({ path }) => (work.path = path))
    )
  },

  submit: screen => send(screen, true),
  /** An action that waits for no file. */
  like: screen => send(screen, false),

  /** Retries or discards one of the problems that the page lists. */
  async resolve(screen) {
    const { scene } = screen.page.device.world
    const problems = screen.session.problems().snapshot()
    if (problems.length === 0) return
    const problem = scene.pick(problems)
    const decision = scene.pick(['retry', 'retry', 'discard'] as const)
    const works = screen.workOf(problem)
    screen.page.note(`${decision}: ${works.map(({ token }) => token).join(' ')}`)
    scene.count(`problem: ${decision}`)
    if (decision === 'discard') for (const work of works) work.isGivenUp = true
    if (decision === 'discard' && problem.kind === 'document') screen.synced = undefined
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
  ['photo', 'edit'],
  ['photo', 'edit', 'submit'],
  ['edit', 'submit', 'edit'],
  ['put', 'batch', 'submit'],
  ['type', 'submit', 'type'],
  ['photo', 'like'],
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

function begin({ page, account }: Screen, kind: WorkKind, place?: string): Work {
  const work = page.device.world.ledger.begin(kind, account, page, place)
  page.note(`begins ${work.token} ${place ?? ''}`)
  return work
}

async function taken(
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
