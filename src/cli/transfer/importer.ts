/**
 * The work of `dynamesh import`, in two passes: `checkFile` checks the whole file against the model
 * and the cluster, and `writeFile` then writes it. Each record is compared with what its key has,
 * so if an import is interrupted and run again, it writes only what is still missing.
 *
 * The first pass *spools* its writes to a temporary file. If all keys are new, the second pass
 * sends those, and need not read the file again. A *record* here is one row or JSON object of the
 * file. A key must not occur twice, so the first pass keeps a *fingerprint* of each, which is a
 * short hash. Only if two fingerprints are equal is the file read again, to compare the keys
 * themselves.
 */
import { toMapKey } from '../../dynamo/core/bytes/bytes.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import type { KeyWrite } from '../../platforms/nodejs/control/many-keys.ts'
import type { GetOptions } from '../../store/api/requests.ts'
import { keyText } from '../../store/support/escape.ts'
import type { Access } from '../access/access.ts'
import { currentKeys } from '../data/entries/current-items.ts'
import { differenceText } from '../data/entries/difference.ts'
import { siblingOf } from '../../store/api/unstored-sibling.ts'
import { valuesOf, type Siblings } from '../data/entries/entry-format.ts'
import type { ErasedUsers } from '../data/entries/erased-users.ts'
import type { HookedWrites } from '../data/entries/hooked-writes.ts'
import type { KeyFormats } from '../data/entries/key-formats.ts'
import { isSelected, type Selection } from '../data/entries/selection.ts'
import { partlyDone } from '../shell/outcome/partly-done.ts'
import type { Terminal } from '../shell/terminal/terminal.ts'
import { BadRecords } from './bad-records.ts'
import type { CheckedWrites } from './checked-writes.ts'
import type { ImportFile, LocatedRecord } from './import-file.ts'
import type { KnownTeams } from './known-teams.ts'
import { writesOf } from './record-writes.ts'
import { KeyFingerprints, fingerprintOf } from './repeated-keys.ts'

export interface ImportContext {
  readonly access: Access
  readonly options: GetOptions
  readonly terminal: Terminal
  readonly file: ImportFile
  /** The file as the operator has named it. */
  readonly name: string
  readonly formats: KeyFormats
  /** True if a number that a new entry lacks gets its default, as with --fill-defaults. */
  readonly fillsDefaults: boolean
  /** Checks that the team of each list exists. It is absent without a model, or with --any-team. */
  readonly teams: KnownTeams | undefined
  /** Tells which keys belonged to users whose data was erased, and must not come back. */
  readonly erased: ErasedUsers
  /** Counts the writes that the first pass finds. */
  readonly hooked: HookedWrites
  readonly selection: Selection | undefined
  /**
   * The spool: the writes that the first pass saves in a temporary file, for the second pass to
   * send. A dry run has none.
   */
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
  /** A line of text for each of the first records that change an existing value. */
  readonly examples: string[]
  durable: boolean
}

const recordsPerBatch = 256
const charactersPerBatch = 4 * 1024 * 1024
/** Pipelining: while the peer works on one batch, the command prepares the next. */
const batchesInFlightMax = 3
const examplesMax = 20
/** A *suspect* is a fingerprint that occurs twice in the file, and so may be a duplicate key. */
const suspectsMax = 1000

/** The first pass, which writes nothing. Throws `ERR_VALUE_TYPE` with the bad records. */
export async function checkFile(importing: ImportContext): Promise<Pass> {
  const problems = new BadRecords(importing.name)
  const fingerprints = new KeyFingerprints()
  const pass = await forEachBatch(
    importing,
    problems,
    count => `checking: ${count} records`,
    async (batch, writes) => {
      await importing.teams?.mustHave(writes.map(({ key }) => key))
      for (const { record } of batch) fingerprints.add(record.key)
      for (const { key } of writes) importing.hooked.add(key)
      await importing.checked?.add(writes)
      // This pass writes nothing, so no write lacks durability.
      return true
    }
  )
  const suspects = fingerprints.repeated(suspectsMax)
  if (suspects.size > 0 && problems.isEmpty) await findRepeated(importing, suspects, problems)
  if (!problems.isEmpty) throw problems.error('Nothing was written.')
  return pass
}

/** The second pass. `counts` are those of the first pass, {@link checkFile}. */
export async function writeFile(importing: ImportContext, counts: ImportCounts): Promise<Pass> {
  const { checked } = importing
  try {
    return await (checked?.isComplete === true
      ? writeSpooled(importing, checked, counts)
      : compareAndWrite(importing, counts.added + counts.changed + counts.unchanged))
  } catch (error) {
    throw partlyDone(error, 'import')
  }
}

/** Reads the file again, and compares each record with what its key has now. */
async function compareAndWrite(importing: ImportContext, total: number): Promise<Pass> {
  const { access, options, name } = importing
  const problems = new BadRecords(name)
  const pass = await forEachBatch(
    importing,
    problems,
    count => `importing: ${count} of ${total} records`,
    async (_batch, writes) => (await access.putMany(writes, options)).durable
  )
  if (!problems.isEmpty) throw problems.error('The file or the data has changed since the check.')
  return pass
}

/**
 * The fast path if all entries are new: sends the writes that the first pass has spooled. If a user
 * has added one of these entries since then, that record is compared again.
 */
async function writeSpooled(
  importing: ImportContext,
  checked: CheckedWrites,
  counts: ImportCounts
): Promise<Pass> {
  const { access, options, erased, terminal } = importing
  const outdated = new Set<number>()
  let count = 0
  let durable = true
  await pipelined(checked.batches(), terminal, async writes => {
    throwIfInterrupted(terminal)
    const keys = writes.map(({ key }) => key)
    const isErased = await erased.covers(keys)
    const valid: KeyWrite[] = []
    let index = 0
    for await (const { siblings } of currentKeys(access, keys, options)) {
      const write = writes[index] as KeyWrite
      const hasExpired = (write.expiresAt ?? Infinity) <= Date.now()
      const isOutdated = isErased[index] === true || hasExpired || siblings.length > 0
      index++
      if (isOutdated) outdated.add(fingerprintOf(write.key))
      else valid.push(write)
    }
    if (!(await access.putMany(valid, options)).durable) durable = false
    count += valid.length
    terminal.redraw(`importing: ${count} of ${counts.added} records`)
  })
  if (outdated.size === 0) return { counts, examples: [], durable }
  // This pass counts only the outdated records, so the counts of the others are added to it.
  const rest = await compareAndWrite({ ...importing, only: outdated }, outdated.size)
  rest.counts.added += counts.added - outdated.size
  rest.counts.unchanged += counts.unchanged
  rest.counts.ofErasedUsers += counts.ofErasedUsers
  return { ...rest, durable: durable && rest.durable }
}

function throwIfInterrupted({ interrupted }: Terminal): void {
  if (interrupted.aborted) throw new StoreError('ERR_ABORTED', 'Interrupted.')
}

/**
 * Reads the file in batches, and calls `handleBatch` with the writes that each batch needs.
 * `handleBatch` resolves to false if it has written something that is not durable.
 */
async function forEachBatch(
  importing: ImportContext,
  problems: BadRecords,
  progress: (count: number) => string,
  handleBatch: (batch: readonly LocatedRecord[], writes: readonly KeyWrite[]) => Promise<boolean>
): Promise<Pass> {
  const counts = { added: 0, changed: 0, unchanged: 0, leftOut: 0, ofErasedUsers: 0 }
  const pass: Pass = { counts, examples: [], durable: true }
  await pipelined(batchesOf(importing, problems, counts), importing.terminal, async batch => {
    const isDurable = await handleBatch(
      batch,
      await writesOfBatch(importing, batch, pass, problems)
    )
    pass.durable &&= isDurable
    importing.terminal.redraw(progress(counts.added + counts.changed + counts.unchanged))
  })
  return pass
}

/** Calls `run` for each batch, with a few under way at once. After a failure it waits for those. */
async function pipelined<Batch>(
  batches: AsyncIterable<Batch>,
  terminal: Terminal,
  run: (batch: Batch) => Promise<void>
): Promise<void> {
  const running: Promise<void>[] = []
  try {
    for await (const batch of batches) {
      const work = run(batch)
      // This prevents an unhandled rejection. The failure is thrown when `work` is awaited.
      work.catch(() => undefined)
      running.push(work)
      if (running.length === batchesInFlightMax) await running.shift()
    }
    await Promise.all(running)
  } finally {
    await Promise.allSettled(running)
    terminal.redraw('')
  }
}

/**
 * Compares each record with its key's current value, and returns the writes that are needed. It also
 * updates the counts and the examples of the pass.
 */
async function writesOfBatch(
  { access, options, formats, erased, checked, fillsDefaults }: ImportContext,
  batch: readonly LocatedRecord[],
  { counts, examples }: Pass,
  problems: BadRecords
): Promise<readonly KeyWrite[]> {
  const batchWrites: KeyWrite[] = []
  const keys = batch.map(({ record }) => record.key)
  const isErased = await erased.covers(keys)
  let index = 0
  for await (const now of currentKeys(access, keys, options)) {
    const { record, place } = batch[index] as LocatedRecord
    const isNew = valuesOf(now.siblings).length === 0
    const isOfErasedUser = isErased[index] === true
    index++
    if (isOfErasedUser && isNew) {
      counts.ofErasedUsers++
      continue
    }
    const format = formats.of(record.key)
    const writes = problems.attempt(place, () => writesOf(record, now, format, fillsDefaults))
    if (writes === undefined) continue
    if (writes.length === 0) counts.unchanged++
    else if (isNew) counts.added++
    else counts.changed++
    batchWrites.push(...writes)
    // The spool (`checked`) can be used only if all its keys are new. If a record changes an
    // existing key, the spool is discarded, and the second pass compares all records again.
    if (writes.length > 0 && now.siblings.length > 0) await checked?.discard()
    if (isNew || writes.length === 0 || examples.length >= examplesMax) continue
    const shown = (siblings: Siblings): unknown => formats.shown(record.key, siblings)
    const after = writes.flatMap(({ value }) => (value === undefined ? [] : siblingOf(value)))
    examples.push(`~ ${keyText(record.key)}  ${differenceText(shown(now.siblings), shown(after))}`)
  }
  return batchWrites
}

async function* batchesOf(
  { file, selection, terminal, only }: ImportContext,
  problems: BadRecords,
  counts: Pick<ImportCounts, 'leftOut'>
): AsyncIterable<readonly LocatedRecord[]> {
  let batch: LocatedRecord[] = []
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
    batch.push({ record, place })
    if (batch.length < recordsPerBatch && characters < charactersPerBatch) continue
    yield batch
    batch = []
    characters = 0
  }
  if (batch.length > 0) yield batch
}

/**
 * Reports each key that occurs twice in the file. The later record would replace the earlier record,
 * and nobody would notice the loss.
 */
async function findRepeated(
  importing: ImportContext,
  suspects: ReadonlySet<number>,
  problems: BadRecords
): Promise<void> {
  const lines = new Map<string, number>()
  for await (const batch of batchesOf(importing, problems, { leftOut: 0 }))
    for (const { record, place } of batch) {
      if (!suspects.has(fingerprintOf(record.key))) continue
      const first = lines.get(toMapKey(record.key))
      if (first === undefined) lines.set(toMapKey(record.key), place.line)
      else problems.add(place, `the id of ${keyText(record.key)} is in line ${first} already`)
    }
}
