/**
 * The values of the open key. One is simply shown; several stand side by side with who wrote each
 * and when, lines that only one of them has are marked, and each can be kept alone. A delete that
 * is concurrent with a value is a version like any other.
 */
import type { Conflict, SiblingInfo } from 'dynamesh'
import { commonLines } from '../model/merge-lines.ts'
import { conflictsIn, entryText } from '../model/readable.ts'
import type { Clocks } from '../model/use-clocks.ts'
import type { OpenKey } from '../model/use-key.ts'
import { usePeerView } from '../model/use-peer.ts'
import type { Clock } from '../model/vector-clock.ts'
import { ClockLine, MergeSentence, WhyConcurrent } from './clock-line.tsx'
import { MemberName } from './member-badge.tsx'
import { PlainText, ValueText } from './plain-text.tsx'

/** Siblings shown; a record may hold up to 64 of its own and more from repair. */
const siblingsShownMax = 16

export function SiblingCompare({
  open,
  clocks
}: {
  readonly open: OpenKey
  readonly clocks: Clocks
}) {
  const siblings = open.reading?.siblings ?? []
  const texts = siblings.flatMap(sibling => textOf(sibling) ?? [])
  const merged = siblings.length > 1 ? entryText(siblings) : undefined
  const common = siblings.length > 1 ? commonLines(texts) : undefined
  return (
    <div class='siblings' role='group' aria-label='Stored values'>
      <p class={siblings.length > 1 ? 'siblings-told is-conflict' : 'siblings-told'} role='status'>
        {merged === undefined
          ? toldAbout(open)
          : `${siblings.length} siblings, which the collection merges by itself.`}
        {open.reading?.from === 'kept' &&
          ' From this device only: the owners cannot be reached, and others may have written since.'}
      </p>
      {merged !== undefined && (
        <div class='sibling merged' role='group' aria-label='Merged entry'>
          <p class='sibling-head'>What apps see</p>
          <ValueText value={new TextEncoder().encode(merged)} text={merged} />
        </div>
      )}
      {conflictsIn(siblings)
        .slice(0, siblingsShownMax)
        .map((conflict, index) => (
          <LosingValue key={index} {...conflict} />
        ))}
      <ul class={`sibling-row count-${Math.min(siblings.length, 3)}`}>
        {siblings.slice(0, siblingsShownMax).map((sibling, index) => (
          <Sibling
            key={sibling.dot}
            sibling={sibling}
            clock={clocks.byDot.get(sibling.dot)}
            open={open}
            common={common}
            canBeKept={merged === undefined}
            letter={siblings.length > 1 ? versionLetter(index) : undefined}
          />
        ))}
      </ul>
      <WhyConcurrent siblings={siblings} />
      <MergeSentence merged={clocks.merged} />
      {siblings.length > siblingsShownMax && (
        <p class='fine'>
          {siblings.length - siblingsShownMax} more siblings are not shown; merging replaces them
          too.
        </p>
      )}
    </div>
  )
}

function toldAbout({ reading, unreadable }: OpenKey): string {
  if (reading === undefined)
    return unreadable === undefined
      ? 'Reading…'
      : `Cannot be read at the moment: ${unreadable.message} (${unreadable.code})`
  if (reading.siblings.length > 1)
    return `${reading.siblings.length} siblings: written without seeing each other. All are kept until someone merges them.`
  const [only] = reading.siblings
  if (only === undefined) return 'Nothing is stored under this key.'
  return only.value === undefined ? 'This key was deleted.' : 'One value.'
}

interface SiblingProps {
  readonly sibling: SiblingInfo
  readonly clock: Clock | undefined
  readonly open: OpenKey
  readonly common: ReadonlySet<string> | undefined
  /**
   * False for a collection's entry, where keeping one sibling would drop the edits of the others.
   */
  readonly canBeKept: boolean
  readonly letter: string | undefined
}

function Sibling({ sibling, clock, open, common, canBeKept, letter }: SiblingProps) {
  const { peer } = usePeerView()
  const context = open.reading?.context
  const keep = (): void =>
    void (sibling.value === undefined ? open.remove(context) : open.put(sibling.value, context))
  const writtenMs = new Date(sibling.wallTimeMs)
  return (
    <li class='sibling'>
      <div class='sibling-head'>
        {letter !== undefined && <span class='sibling-letter'>{letter}</span>}
        <span class='sibling-writer'>
          {sibling.writer === undefined ? (
            <span>a device, or a peer that is gone</span>
          ) : (
            <MemberName peerId={sibling.writer} />
          )}
          {sibling.writer === peer.peerId && <span class='visually-hidden'> (this tab)</span>}
        </span>
        <time class='sibling-time' dateTime={isoTime(writtenMs)} title={sibling.dot}>
          {timeWords(writtenMs)}
        </time>
      </div>
      {sibling.value === undefined ? (
        <p class='value value-deleted'>Deleted here</p>
      ) : (
        <ValueText value={sibling.value} text={textOf(sibling)} common={common} />
      )}
      <ClockLine label='Clock' clock={clock} dot={letter === undefined ? undefined : sibling.dot} />
      {letter !== undefined && canBeKept && (
        <button
          type='button'
          class='button button-small'
          disabled={open.pending !== undefined}
          onClick={keep}
          aria-label={
            sibling.value === undefined
              ? `Keep the delete, version ${letter}`
              : `Keep only version ${letter}`
          }
        >
          {sibling.value === undefined ? 'Keep the delete' : 'Keep only this'}
        </button>
      )}
    </li>
  )
}

function LosingValue({ path, value, writer, wallTimeMs }: Conflict) {
  const [text, written] = [JSON.stringify(value, undefined, 2), new Date(wallTimeMs)]
  return (
    <div class='sibling' role='group' aria-label='Conflict'>
      <div class='sibling-head'>
        <span class='mark-siblings'>conflict</span>
        <PlainText text={path.join('.')} />
        <span class='sibling-writer'>
          {writer === undefined ? <span>an unknown peer</span> : <MemberName peerId={writer} />}
        </span>
        <time class='sibling-time' dateTime={isoTime(written)}>
          {timeWords(written)}
        </time>
      </div>
      <ValueText value={new TextEncoder().encode(text)} text={text} />
    </div>
  )
}

function textOf(sibling: SiblingInfo): string | undefined {
  return entryText([sibling]) ?? sibling.text
}

function versionLetter(index: number): string {
  return String.fromCharCode(65 + index)
}

function isoTime(time: Date): string {
  return Number.isNaN(time.getTime()) ? '' : time.toISOString()
}

function timeWords(time: Date): string {
  if (Number.isNaN(time.getTime())) return 'at an unknown time'
  const clock = time.toLocaleTimeString('en-GB')
  return time.toDateString() === new Date().toDateString()
    ? clock
    : `${time.toLocaleDateString('en-GB', { day: 'numeric', month: 'short', year: 'numeric' })}, ${clock}`
}
