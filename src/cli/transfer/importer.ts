/**
 * Reads a file twice: to check it against the model and the cluster, and then to write it. Each
 * record is compared with what its key has, so a second run writes only what the first has left.
 */
import { toMapKey } from '../../core/bytes/bytes.ts'
import { StoreError } from '../../core/errors.ts'
import type { KeyWrite } from '../../platforms/nodejs/control/many-keys.ts'
import type { GetOptions } from '../../store/api/requests.ts'
import { keyText } from '../../support/escape.ts'
import type { Access } from '../access/access.ts'
import { currentKeys } from '../entries/current-items.ts'
import { differenceText } from '../entries/difference.ts'
import { siblingOf, valuesOf, type Siblings } from '../entries/entry-format.ts'
import type { ErasedUsers } from '../entries/erased-users.ts'
import type { KeyFormats } from '../entries/key-formats.ts'
import { isSelected, type Selection } from '../entries/selection.ts'
import { partlyDone } from '../outcome/partly-done.ts'
import type { Terminal } from '../terminal/terminal.ts'
import { BadRecords } from './bad-records.ts'
import type { ImportFile, Placed } from './import-file.ts'
import type { KnownTeams } from './known-teams.ts'
import { writesOf } from './record-writes.ts'
import { KeyNumbers, numberOf } from './repeated-keys.ts'

export interface Importing {
  readonly access: Access
  readonly options: GetOptions
  readonly terminal: Terminal
  readonly file: ImportFile
  /** The file as the operator has named it. */
  readonly name: string
  readonly formats: KeyFormats
  readonly teams: KnownTeams | undefined
  readonly erased: ErasedUsers
  readonly selection: Selection | undefined
}

export interface ImportCounts {
  added: number
  changed: number
  unchanged: number
  /** Records of other data than the selected, and those that have expired. */
  leftOut: number
  /** Records that went with the erasure of their user, and stay away. */
  ofErasedUsers: number
}

export interface Pass {
  readonly counts: ImportCounts
  /** The first of the changes, a line for each. */
  readonly examples: string[]
  durable: boolean
}

const recordsPerStep = 256
const charactersPerStep = 4 * 1024 * 1024
/** While the peer works on one step, the command prepares the next. */
const stepsAtOnce = 3
const examplesMax = 20
const suspectsMax = 1000

/** Writes nothing. Throws `ERR_VALUE_TYPE` with the bad records. */
export async function checkFile(importing: Importing): Promise<Pass> {
  const [problems, numbers] = [new BadRecords(importing.name), new KeyNumbers()]
  const pass = await eachStep(
    importing,
    problems,
    count => `checking: ${count} records`,
    async (step, writes) => {
      await importing.teams?.mustHave(
        writes.map(({ key }) => key),
        importing.file.isCsv
      )
      for (const { record } of step) numbers.add(record.key)
      return true
    }
  )
  const suspects = numbers.repeated(suspectsMax)
  if (suspects.size > 0 && problems.isEmpty) await findRepeated(importing, suspects, problems)
  if (!problems.isEmpty) throw problems.error('Nothing was written.')
  return pass
}

export async function writeFile(importing: Importing, total: number): Promise<Pass> {
  const { access, options, name } = importing
  const problems = new BadRecords(name)
  try {
    const pass = await eachStep(
      importing,
      problems,
      count => `importing: ${count} of ${total} records`,
      async (_step, writes) => (await access.putMany(writes, options)).durable
    )
    if (!problems.isEmpty) throw problems.error('The file or the data has changed since the check.')
    return pass
  } catch (error) {
    throw partlyDone(error, 'import')
  }
}

async function eachStep(
  importing: Importing,
  problems: BadRecords,
  progress: (count: number) => string,
  take: (step: readonly Placed[], writes: readonly KeyWrite[]) => Promise<boolean>
): Promise<Pass> {
  const counts = { added: 0, changed: 0, unchanged: 0, leftOut: 0, ofErasedUsers: 0 }
  const pass: Pass = { counts, examples: [], durable: true }
  const running: Promise<void>[] = []
  const run = async (step: readonly Placed[]): Promise<void> => {
    const isDurable = await take(step, await writesOfStep(importing, step, pass, problems))
    pass.durable &&= isDurable
    importing.terminal.redraw(progress(counts.added + counts.changed + counts.unchanged))
  }
  try {
    for await (const step of stepsOf(importing, problems, counts)) {
      const work = run(step)
      // Its failure is thrown when its turn comes.
      work.catch(() => undefined)
      if (running.push(work) === stepsAtOnce) await running.shift()
    }
    await Promise.all(running)
  } finally {
    await Promise.allSettled(running)
    importing.terminal.redraw('')
  }
  return pass
}

async function writesOfStep(
  { access, options, formats, erased }: Importing,
  step: readonly Placed[],
  { counts, examples }: Pass,
  problems: BadRecords
): Promise<readonly KeyWrite[]> {
  const all: KeyWrite[] = []
  const keys = step.map(({ record }) => record.key)
  const isErased = await erased.had(keys)
  let index = 0
  for await (const now of currentKeys(access, keys, options)) {
    const { record, place } = step[index] as Placed
    const isNew = valuesOf(now.siblings).length === 0
    if (isErased[index++] === true && isNew) {
      counts.ofErasedUsers++
      continue
    }
    const format = formats.of(record.key)
    const writes = problems.attempt(place, () => writesOf(record, now, format))
    if (writes === undefined) continue
    counts[writes.length === 0 ? 'unchanged' : isNew ? 'added' : 'changed']++
    all.push(...writes)
    if (isNew || writes.length === 0 || examples.length >= examplesMax) continue
    const shown = (siblings: Siblings): unknown => formats.shown(record.key, siblings)
    const after = writes.flatMap(({ value }) => (value === undefined ? [] : siblingOf(value)))
    examples.push(`~ ${keyText(record.key)}  ${differenceText(shown(now.siblings), shown(after))}`)
  }
  return all
}

async function* stepsOf(
  { file, selection, terminal }: Importing,
  problems: BadRecords,
  counts: Pick<ImportCounts, 'leftOut'>
): AsyncIterable<readonly Placed[]> {
  let [step, characters] = [[] as Placed[], 0]
  for await (const { record, place } of file.records(problems)) {
    if (terminal.interrupted.aborted) throw new StoreError('ERR_ABORTED', 'Interrupted.')
    const hasExpired = (record.expiresAt ?? Infinity) <= Date.now()
    if (hasExpired || (selection !== undefined && !isSelected(selection, record.key))) {
      counts.leftOut++
      continue
    }
    characters += place.text.length
    if (step.push({ record, place }) < recordsPerStep && characters < charactersPerStep) continue
    yield step
    ;[step, characters] = [[], 0]
  }
  if (step.length > 0) yield step
}

/** The later record would replace the earlier one, and nobody would notice the loss. */
async function findRepeated(
  importing: Importing,
  suspects: ReadonlySet<number>,
  problems: BadRecords
): Promise<void> {
  const lines = new Map<string, number>()
  for await (const step of stepsOf(importing, problems, { leftOut: 0 }))
    for (const { record, place } of step) {
      if (!suspects.has(numberOf(record.key))) continue
      const first = lines.get(toMapKey(record.key))
      if (first === undefined) lines.set(toMapKey(record.key), place.line)
      else problems.add(place, `the id of ${keyText(record.key)} is in line ${first} already`)
    }
}
