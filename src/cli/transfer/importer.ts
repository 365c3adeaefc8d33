/**
 * An idempotent import in two passes: checks a whole file against the model and the cluster, and
 * then writes it. Each record is compared with what its key has, so a second run writes only what
 * the first has left.
 */
import { toMapKey } from '../../dynamo/core/bytes/bytes.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import type { KeyWrite } from '../../platforms/nodejs/control/many-keys.ts'
import type { GetOptions } from '../../store/api/requests.ts'
import { keyText } from '../../store/support/escape.ts'
import type { Access } from '../access/access.ts'
import { currentKeys } from '../data/entries/current-items.ts'
import { differenceText } from '../data/entries/difference.ts'
import { siblingOf, valuesOf, type Siblings } from '../data/entries/entry-format.ts'
import type { ErasedUsers } from '../data/entries/erased-users.ts'
import type { KeyFormats } from '../data/entries/key-formats.ts'
import { isSelected, type Selection } from '../data/entries/selection.ts'
import { partlyDone } from '../shell/outcome/partly-done.ts'
import type { Terminal } from '../shell/terminal/terminal.ts'
import { BadRecords } from './bad-records.ts'
import type { CheckedWrites } from './checked-writes.ts'
import type { ImportFile, Placed } from './import-file.ts'
import type { KnownTeams } from './known-teams.ts'
import { writesOf } from './record-writes.ts'
import { KeyFingerprints, fingerprintOf } from './repeated-keys.ts'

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
  readonly checked: CheckedWrites | undefined
  /** If given, only the keys with these fingerprints are imported. */
  readonly only?: ReadonlySet<number>
}

export interface ImportCounts {
  added: number
  changed: number
  unchanged: number
  /** Records of other data than the selected, and those that have expired. */
  leftOut: number
  /** Records that went with the erasure of their user, and are not brought back. */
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
/** Pipelining: while the peer works on one step, the command prepares the next. */
const stepsAtOnce = 3
const examplesMax = 20
const suspectsMax = 1000

/** Writes nothing. Throws `ERR_VALUE_TYPE` with the bad records. */
export async function checkFile(importing: Importing): Promise<Pass> {
  const problems = new BadRecords(importing.name)
  const fingerprints = new KeyFingerprints()
  const pass = await eachStep(
    importing,
    problems,
    count => `checking: ${count} records`,
    async (step, writes) => {
      await importing.teams?.mustHave(
        writes.map(({ key }) => key),
        importing.file.isCsv
      )
      for (const { record } of step) fingerprints.add(record.key)
      await importing.checked?.add(writes)
      return true
    }
  )
  const suspects = fingerprints.repeated(suspectsMax)
  if (suspects.size > 0 && problems.isEmpty) await findRepeated(importing, suspects, problems)
  if (!problems.isEmpty) throw problems.error('Nothing was written.')
  return pass
}

/** `counts` are those of the check. */
export async function writeFile(importing: Importing, counts: ImportCounts): Promise<Pass> {
  const { checked } = importing
  try {
    return await (checked?.isWhole === true
      ? writeAsChecked(importing, checked, counts)
      : writeAnew(importing, counts.added + counts.changed + counts.unchanged))
  } catch (error) {
    throw partlyDone(error, 'import')
  }
}

/** Reads the file again, and compares each record with what its key has now. */
async function writeAnew(importing: Importing, total: number): Promise<Pass> {
  const { access, options, name } = importing
  const problems = new BadRecords(name)
  const pass = await eachStep(
    importing,
    problems,
    count => `importing: ${count} of ${total} records`,
    async (_step, writes) => (await access.putMany(writes, options)).durable
  )
  if (!problems.isEmpty) throw problems.error('The file or the data has changed since the check.')
  return pass
}

/** For new entries. If a user has added one of them since the check, its write is made anew. */
async function writeAsChecked(
  importing: Importing,
  checked: CheckedWrites,
  counts: ImportCounts
): Promise<Pass> {
  const { access, options, erased, terminal } = importing
  const outdated = new Set<number>()
  let count = 0
  let durable = true
  await pipelined(checked.steps(), terminal, async writes => {
    throwIfInterrupted(terminal)
    const keys = writes.map(({ key }) => key)
    const isErased = await erased.had(keys)
    const valid: KeyWrite[] = []
    let index = 0
    for await (const { siblings } of currentKeys(access, keys, options)) {
      const write = writes[index] as KeyWrite
      const hasExpired = (write.expiresAt ?? Infinity) <= Date.now()
      if (isErased[index++] === true || hasExpired || siblings.length > 0)
        outdated.add(fingerprintOf(write.key))
      else valid.push(write)
    }
    if (!(await access.putMany(valid, options)).durable) durable = false
    terminal.redraw(`importing: ${(count += valid.length)} of ${counts.added} records`)
  })
  if (outdated.size === 0) return { counts, examples: [], durable }
  const rest = await writeAnew({ ...importing, only: outdated }, outdated.size)
  rest.counts.added += counts.added - outdated.size
  rest.counts.unchanged += counts.unchanged
  rest.counts.ofErasedUsers += counts.ofErasedUsers
  return { ...rest, durable: durable && rest.durable }
}

function throwIfInterrupted({ interrupted }: Terminal): void {
  if (interrupted.aborted) throw new StoreError('ERR_ABORTED', 'Interrupted.')
}

async function eachStep(
  importing: Importing,
  problems: BadRecords,
  progress: (count: number) => string,
  take: (step: readonly Placed[], writes: readonly KeyWrite[]) => Promise<boolean>
): Promise<Pass> {
  const counts = { added: 0, changed: 0, unchanged: 0, leftOut: 0, ofErasedUsers: 0 }
  const pass: Pass = { counts, examples: [], durable: true }
  await pipelined(stepsOf(importing, problems, counts), importing.terminal, async step => {
    const isDurable = await take(step, await writesOfStep(importing, step, pass, problems))
    pass.durable &&= isDurable
    importing.terminal.redraw(progress(counts.added + counts.changed + counts.unchanged))
  })
  return pass
}

async function pipelined<Step>(
  steps: AsyncIterable<Step>,
  terminal: Terminal,
  run: (step: Step) => Promise<void>
): Promise<void> {
  const running: Promise<void>[] = []
  try {
    for await (const step of steps) {
      const work = run(step)
      // Its failure is thrown when it is awaited.
      work.catch(() => undefined)
      if (running.push(work) === stepsAtOnce) await running.shift()
    }
    await Promise.all(running)
  } finally {
    await Promise.allSettled(running)
    terminal.redraw('')
  }
}

async function writesOfStep(
  { access, options, formats, erased, checked }: Importing,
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
    if (writes.length === 0) counts.unchanged++
    else if (isNew) counts.added++
    else counts.changed++
    all.push(...writes)
    // Only the writes to keys that never had a value are used as they were checked.
    if (writes.length > 0 && now.siblings.length > 0) await checked?.giveUp()
    if (isNew || writes.length === 0 || examples.length >= examplesMax) continue
    const shown = (siblings: Siblings): unknown => formats.shown(record.key, siblings)
    const after = writes.flatMap(({ value }) => (value === undefined ? [] : siblingOf(value)))
    examples.push(`~ ${keyText(record.key)}  ${differenceText(shown(now.siblings), shown(after))}`)
  }
  return all
}

async function* stepsOf(
  { file, selection, terminal, only }: Importing,
  problems: BadRecords,
  counts: Pick<ImportCounts, 'leftOut'>
): AsyncIterable<readonly Placed[]> {
  let step: Placed[] = []
  let characters = 0
  for await (const { record, place } of file.records(problems)) {
    throwIfInterrupted(terminal)
    const hasExpired = (record.expiresAt ?? Infinity) <= Date.now()
    if (hasExpired || (selection !== undefined && !isSelected(selection, record.key))) {
      counts.leftOut++
      continue
    }
    if (only?.has(fingerprintOf(record.key)) === false) continue
    characters += place.text.length
    if (step.push({ record, place }) < recordsPerStep && characters < charactersPerStep) continue
    yield step
    step = []
    characters = 0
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
      if (!suspects.has(fingerprintOf(record.key))) continue
      const first = lines.get(toMapKey(record.key))
      if (first === undefined) lines.set(toMapKey(record.key), place.line)
      else problems.add(place, `the id of ${keyText(record.key)} is in line ${first} already`)
    }
}
