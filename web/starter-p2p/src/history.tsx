/** Who has changed a list or an item, with an undo, the bin of deleted items, and their erasure. */
import type { Peer } from 'dynamesh'
import type { Group } from 'dynamesh/groups'
import { ActionButton, Dialog, focusDialog } from 'dynamesh/groups/dialogs'
import type { SignedLine } from 'dynamesh/groups/history'
import { useBin, useHistoryLines, usePeople, useUnconfirmed } from 'dynamesh/groups/react'
import { useEntries } from 'dynamesh/react'
import { useState } from 'react'
import { createPortal, flushSync } from 'react-dom'
import { Initial } from './controls.tsx'
import { canEdit, groups, keptItemsOf, labelOf } from './groups.ts'
import { itemsOf, keptDays, type Item } from './model.ts'

type Line = SignedLine<Item>

interface Props {
  group: Group
  peer: Peer
  onClose: () => void
}

const time = new Intl.DateTimeFormat(undefined, { dateStyle: 'medium', timeStyle: 'short' })

export function ListHistory({ group, peer, onClose }: Props) {
  const [isBin, setBin] = useState(false)
  const changes = useHistoryLines(keptItemsOf(peer))
  const bin = useBin(isBin ? keptItemsOf(peer) : undefined, { limit: 1000 })
  const { lines, isKnown, error } = isBin ? bin : changes
  return (
    <Dialog title='Recent changes' onClose={onClose}>
      <div className='choice'>
        <button aria-pressed={!isBin} onClick={() => setBin(false)}>
          Changes
        </button>
        <button aria-pressed={isBin} onClick={() => setBin(true)}>
          Bin
        </button>
      </div>
      {error && <p className='banner'>{error.message}</p>}
      {isKnown && lines.length === 0 && (
        <p>{isBin ? 'The bin is empty.' : `Nothing has changed in ${keptDays} days.`}</p>
      )}
      <Lines group={group} peer={peer} lines={lines} isBin={isBin} />
      {isBin && <p>A deleted item stays here for {keptDays} days, with its photos.</p>}
      {isBin && lines.length > 0 && canEdit(group) && (
        <Erase
          label='Empty bin'
          what='the deleted items, with their photos and their history'
          erase={() => keptItemsOf(peer).history.emptyBin()}
        />
      )}
    </Dialog>
  )
}

export function ItemHistory({ group, peer, id, onClose }: Props & { id: string }) {
  const { lines, isKnown, error } = useHistoryLines(keptItemsOf(peer), { entry: id })
  const { fields } = useUnconfirmed(keptItemsOf(peer), id)
  return (
    <Dialog title='History' onClose={onClose}>
      {error && <p className='banner'>{error.message}</p>}
      <Lines group={group} peer={peer} lines={lines} />
      {isKnown && lines.length === 0 && <p>This item has no history.</p>}
      {lines.length > 0 && fields.length > 0 && (
        <p>
          Part of this item is unconfirmed: no change here explains it. That happens after{' '}
          {keptDays} days or an erasure, when two people edit at once, or with an older version of
          this app.
        </p>
      )}
      {lines.length > 0 && canEdit(group) && (
        <Erase
          label='Erase history'
          what='who has changed this item, and its earlier titles and photos'
          erase={() => keptItemsOf(peer).history.erase(id)}
        />
      )}
    </Dialog>
  )
}

/** A button that asks first. The question opens with the focus on "Close", so a second Enter erases nothing. */
function Erase({
  label,
  what,
  erase
}: {
  label: string
  what: string
  erase: () => Promise<void>
}) {
  const [isAsking, setAsking] = useState(false)
  const close = () => setAsking(false)
  // This button goes with the last line, so the dialog behind the question gets the focus.
  const confirm = () =>
    erase()
      .then(() => flushSync(close))
      .then(focusDialog)
  return (
    <>
      <button className='danger' onClick={() => setAsking(true)}>
        {label}
      </button>
      {isAsking &&
        createPortal(
          <Dialog title={`${label}?`} onClose={close}>
            <p>
              This erases {what}, for everybody. There is no undo. Saved backups keep their copy.
            </p>
            <ActionButton className='primary danger' action={confirm}>
              Erase for everybody
            </ActionButton>
          </Dialog>,
          document.body
        )}
    </>
  )
}

type LinesProps = Omit<Props, 'onClose'> & { lines: readonly Line[]; isBin?: boolean }

function Lines({ group, peer, lines, isBin }: LinesProps) {
  const people = usePeople(groups, peer)
  const items = new Map(useEntries(itemsOf(peer)).entries.map(({ id, value }) => [id, value]))
  const rowOf = (line: Line) => {
    const person = people?.personOf(line.user)
    const who = person ? labelOf(person) : 'Somebody'
    const item = items.get(line.entry)
    const change = describe(line, titleOf(line, item, lines))
    // An owner signs the edits that she accepts from a removed person, but has not made them.
    const what = line.isAccepted ? `accepted an edit that ${change}` : change
    const isNewest = lines.find(({ entry }) => entry === line.entry) === line
    const action = isBin ? 'Restore' : actionOf(line, item, isNewest)
    return (
      <li key={line.id} className='row'>
        <Initial name={person?.name ?? ''} />
        <span className='grow'>
          <strong>{person?.isSelf ? 'You' : who}</strong> {what}
          <small>
            {time.format(line.at)}
            {person?.name && !person.isSelf && !person.isNameSigned && ' · name unconfirmed'}
          </small>
        </span>
        {canEdit(group) && action && !line.lacksValues && (
          <ActionButton
            className='plain'
            aria-label={`${action}: ${what}`}
            action={() => keptItemsOf(peer).history.restore(line).then(focusDialog)}
          >
            {action}
          </ActionButton>
        )}
      </li>
    )
  }
  return <ul className='people'>{lines.map(rowOf)}</ul>
}

/** A line has only the fields that have changed, so the title may be in the item or in another line. */
function titleOf({ entry, before, after }: Line, item: Item | undefined, lines: readonly Line[]) {
  const title = after?.title ?? before?.title ?? item?.title
  return title ?? lines.find(each => each.entry === entry && each.before?.title)?.before?.title
}

function describe({ type, before, after, to }: Line, title: string | undefined): string {
  const item = title === undefined ? 'an item' : `“${title}”`
  if (type === 'restored') return `restored ${item} from the bin`
  if (type === 'moved') return `moved ${item} ${to ? 'away' : 'here'}`
  if (type !== 'edited') return `${type} ${item}`
  if (before?.title !== undefined) return `renamed “${before.title}” to ${item}`
  if (after?.isDone !== undefined) return `${after.isDone ? 'ticked off' : 'unticked'} ${item}`
  if (after?.amount !== undefined) return `set ${item} to ×${after.amount}`
  if (!before?.photos || !after?.photos) return `changed ${item}`
  const hasMore = Object.keys(after.photos).length > Object.keys(before.photos).length
  return `${hasMore ? 'attached a photo to' : 'removed a photo from'} ${item}`
}

/**
 * A restore sets whole fields back. So a change can be undone only while its fields are as it has
 * left them, or a friend's later photo would go too. An earlier title can always come back. A move
 * has no undo, and a delete has none once the item has been back.
 */
function actionOf({ type, before, after = {} }: Line, item: Item | undefined, isNewest: boolean) {
  if (item === undefined) return type === 'deleted' && isNewest ? 'Undo' : undefined
  if (type === 'deleted' || type === 'moved') return undefined
  const isLatest = Object.entries(after).every(
    ([field, value]) => JSON.stringify(value) === JSON.stringify(item[field as keyof Item])
  )
  if (isLatest) return 'Undo'
  return before?.title !== undefined && before.title !== item.title ? 'Restore' : undefined
}
