/** The rows of a list. An edit shows at once, also offline. */
import type { Entry, Peer } from 'dynamesh'
import type { Group } from 'dynamesh/groups'
import { Dialog, TextForm } from 'dynamesh/groups/dialogs'
import { usePeople } from 'dynamesh/groups/react'
import { useEntries, useGroup } from 'dynamesh/react'
import { useState } from 'react'
import { flushSync } from 'react-dom'
import { IconButton, Notice } from './controls.tsx'
import { canEdit, groups, keptItemsOf } from './groups.ts'
import { ItemHistory } from './history.tsx'
import { addItem, editItem, itemsOf, photosOf, removeItems, type Item } from './model.ts'
import { tellOthers } from './notifications.tsx'
import { AttachButtons, Gallery, Thumbnail, Uploads } from './photos.tsx'
import { useFound } from './search.tsx'
import { showError } from './toast.tsx'

export function Items({
  peer,
  group,
  search
}: {
  peer: Peer
  group: Group
  search: string | undefined
}) {
  const { entries, isKnown } = useEntries(itemsOf(peer))
  const { shown, status } = useFound(peer, entries, search)
  const isWithdrawn = useGroup(peer).mailbox === 'erased' || group.isRemoved
  const [editedId, setEditedId] = useState<string>()
  const edited = entries.find(({ id }) => id === editedId)
  const [viewedId, setViewedId] = useState<string>()
  const viewed = entries.find(({ id }) => id === viewedId)
  const [historyId, setHistoryId] = useState<string>()
  const doneIds = entries.filter(({ value }) => value.isDone).map(({ id }) => id)
  const mayEdit = canEdit(group)
  const people = usePeople(groups, peer)
  const authorOf = ({ addedBy }: Item) => {
    const person = people?.personOf(addedBy)
    return (
      person?.name &&
      !person.isSelf && <small title={`Added by ${person.name}`}>{person.name}</small>
    )
  }
  /** The focused button goes with the rows, so the nearest row that stays gets the focus. */
  const remove = (ids: readonly string[]) => {
    flushSync(() => setEditedId(undefined))
    const staying = shown.filter(({ id }) => !ids.includes(id))
    const nearest = staying[shown.findIndex(({ id }) => ids.includes(id))] ?? staying.at(-1)
    const target = nearest
      ? rowOf(nearest.id)?.querySelector<HTMLElement>('button.icon')
      : document.querySelector('h2')
    target?.focus()
    removeItems(keptItemsOf(peer), ids).catch(showError)
  }
  const tick = (id: string, isDone: boolean) =>
    void editItem(keptItemsOf(peer), id, () => ({ isDone })).catch(showError)
  return (
    <>
      {(isKnown || group.isWaiting) && entries.length === 0 && !isWithdrawn && (
        <Empty group={group} />
      )}
      {isKnown && !isWithdrawn && <Uploads peer={peer} items={entries} />}
      <ul className='items'>
        {shown.map(({ id, value }) => (
          <li key={id} data-id={id}>
            <label className='grow'>
              <input
                type='checkbox'
                checked={value.isDone}
                disabled={!mayEdit}
                onChange={() => tick(id, !value.isDone)}
              />
              <span className='grow'>{value.title}</span>
              {value.amount > 1 && <span className='badge'>×{value.amount}</span>}
            </label>
            {authorOf(value)}
            {photosOf(value).length > 0 && (
              <Thumbnail peer={peer} item={value} onClick={() => setViewedId(id)} />
            )}
            {mayEdit && (
              <IconButton
                icon='edit'
                label={`Edit ${value.title}`}
                onClick={() => setEditedId(id)}
              />
            )}
          </li>
        ))}
      </ul>
      {status && (
        <p className='row tally' role='status'>
          {status}
        </p>
      )}
      {!status && doneIds.length > 0 && (
        <p className='row tally'>
          <span className='grow'>
            {doneIds.length} of {entries.length} done
          </span>
          {mayEdit && (
            <button className='plain' onClick={() => remove(doneIds)}>
              Clear done
            </button>
          )}
        </p>
      )}
      {viewed && (
        <Gallery
          peer={peer}
          item={viewed}
          mayEdit={mayEdit}
          onClose={() => setViewedId(undefined)}
        />
      )}
      {edited && mayEdit && !historyId && (
        <EditItem
          peer={peer}
          item={edited}
          onDelete={() => remove([edited.id])}
          onHistory={() => setHistoryId(edited.id)}
          onClose={() => setEditedId(undefined)}
        />
      )}
      {historyId && (
        <ItemHistory
          group={group}
          peer={peer}
          id={historyId}
          onClose={() => setHistoryId(undefined)}
        />
      )}
    </>
  )
}

export function AddItem({
  peer,
  group,
  isHidden
}: {
  peer: Peer
  group: Group
  isHidden: boolean
}) {
  const add = async (title: string) => {
    rowOf(await addItem(keptItemsOf(peer), title))?.scrollIntoView({ block: 'center' })
    await tellOthers(peer, group, `added “${title}”`)
  }
  return (
    <footer hidden={isHidden}>
      <TextForm label='Add an item' action='Add' onSubmit={add} />
    </footer>
  )
}

const rowOf = (id: string) => document.querySelector(`[data-id="${CSS.escape(id)}"]`)

function Empty({ group }: { group: Group }) {
  return group.isWaiting ? (
    <Notice icon='link' title='This list has not arrived yet'>
      <p>It appears once you and its sender have each been online with this link.</p>
    </Notice>
  ) : (
    <Notice icon='list' title='Nothing here yet'>
      {!group.isReadOnly && <p>Add an item, and invite a friend.</p>}
    </Notice>
  )
}

interface EditItemProps {
  peer: Peer
  item: Entry<Item>
  onDelete: () => void
  onHistory: () => void
  onClose: () => void
}

function EditItem({ peer, item, onDelete, onHistory, onClose }: EditItemProps) {
  const { value } = item
  const edit = (change: (old: Item) => Partial<Item>) =>
    editItem(keptItemsOf(peer), item.id, change)
  const count = (step: 1 | -1) =>
    void edit(({ amount }) => ({ amount: amount + step })).catch(showError)
  const rename = (title: string) => edit(() => ({ title })).then(onClose)
  return (
    <Dialog title='Edit item' onClose={onClose}>
      <TextForm
        label='Title'
        action='Save'
        stored={value.title}
        onSubmit={rename}
        onUnchanged={onClose}
      />
      <div className='row'>
        <span className='grow'>Amount</span>
        <IconButton
          icon='minus'
          label='Fewer'
          aria-disabled={value.amount <= 1}
          onClick={() => value.amount > 1 && count(-1)}
        />
        <strong aria-live='polite'>{value.amount}</strong>
        <IconButton icon='plus' label='More' onClick={() => count(1)} />
      </div>
      <AttachButtons peer={peer} item={item} onDone={onClose} />
      <div className='row'>
        <button className='grow' onClick={onHistory}>
          History
        </button>
        <button className='grow danger' onClick={onDelete}>
          Delete item
        </button>
      </div>
    </Dialog>
  )
}
