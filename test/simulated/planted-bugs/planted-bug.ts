/** What the lists of planted bugs are made of. `planted-bugs.ts` joins the lists. */
import type { checkers } from '../../stories/devices/scene.ts'
import type { StoryFaultKind } from '../../stories/fault-kinds.ts'
import type { DayCheck } from '../app/day/scene.ts'
import type { CheckerName } from './checker-names.ts'

export interface PlantedBug {
  readonly name: string
  readonly breaks: string
  /** File below `src/`. */
  readonly file: string
  /** Text that occurs exactly once in the file. */
  readonly find: string
  readonly replace: string
  /** The test below `test/` that finds the bug, if seeds rarely reach it. */
  readonly foundBy?: string
  /** True for a bug that the runs with users' devices find. */
  readonly devices?: boolean
  /** True for a bug that the runs with tabs find. */
  readonly tabs?: boolean
  /** True for a bug that the runs of short visits find. */
  readonly visits?: boolean
  /** True for a bug that those with mailboxes find. */
  readonly mailboxes?: boolean
  /** True for a bug that the runs with replaced links find. */
  readonly links?: boolean
  /** True for a bug that the runs with people find. */
  readonly people?: boolean
  /** True for a bug that the runs with roles find. */
  readonly roles?: boolean
  /** True for a bug that the day in the life finds (`test/simulated/app/day`). */
  readonly day?: boolean
  /** True if only a day with teams finds it. */
  readonly teams?: boolean
  /** True if only a day with a backup stream finds it. */
  readonly stream?: boolean
  /** True if only a day with the rules of a model finds it. */
  readonly model?: boolean
  /** True if only a day with a history and a hook finds it. */
  readonly hooks?: boolean
  /** True if only a day with derived lists finds it. */
  readonly derived?: boolean
  /** True if only a day with a box finds it. */
  readonly box?: boolean
  /** True for a bug that the runs with rules find (`test/simulated/app/rules`). */
  readonly rules?: boolean
  /** The only faults of its runs, if few seeds draw them. The day always draws its own. */
  readonly faults?: readonly StoryFaultKind[]
  /**
   * The check that must find it: the word with which its problems begin, or its name in
   * `checker-names.ts`. Without one, any failure counts.
   */
  readonly check?: keyof typeof checkers | DayCheck | CheckerName
  /** The excuse that must not hide it. */
  readonly beside?: string
}

/** The change of a bug that has a test of its own, for a run that must find it too. */
export function lineOf(
  bugs: readonly PlantedBug[],
  name: string
): Pick<PlantedBug, 'file' | 'find' | 'replace'> {
  const bug = bugs.find(each => each.name === name)
  if (bug === undefined) throw new Error(`That list has no planted bug ${name}.`)
  return { file: bug.file, find: bug.find, replace: bug.replace }
}
