/** Typing into a field that is bound to an entry, as a controlled input of React is. */
import { tasksOf } from './model.ts'
import { begin, taken, type Step } from './step.ts'

/**
 * Each keystroke writes what the field shows, plus its letter, and waits for nothing. A title is
 * replaced as a whole, so the user takes a task that nobody else has typed into.
 */
export const retitle: Step = async screen => {
  const { page, tasks, session } = screen
  const { scene, ledger } = page.device.world
  const isUnused = (id: string): boolean => ledger.all.every(({ place }) => place !== `tasks/${id}`)
  const task = tasks.snapshot().entries.find(({ id }) => isUnused(id))
  if (task === undefined) return
  const shown = (): string | undefined =>
    tasks.snapshot().entries.find(({ id }) => id === task.id)?.value.title
  const work = begin(screen, 'write', `tasks/${task.id}`)
  const pauseMs = scene.pick([15, 60, 200])
  const calls: Promise<unknown>[] = []
  let typed = task.value.title
  scene.count(`typing: into a field that is from ${tasks.snapshot().from}`)
  for (const letter of work.token) {
    if (calls.length > 0) await page.wait(pauseMs)
    if (page.screen !== screen || page.device.isLeaving || shown() !== typed) break
    const title = (typed += letter)
    // Between two keystrokes, all that was typed may well be on the server.
    work.wasCalledSent = false
    calls.push(tasksOf(session.peer).update(task.id, () => ({ title })))
    calls.at(-1)?.catch(() => undefined)
    if (shown() !== typed) break
  }
  const [last, isShowing] = [shown(), page.screen === screen]
  // The letter of a call that fails may go.
  await Promise.all(calls)
  if (last !== typed && isShowing)
    scene.found('SWALLOWED', `${page.name} shows "${last}" after "${typed}" was typed`)
  if (typed.endsWith(work.token)) await taken(screen, [work], Promise.resolve())
}
