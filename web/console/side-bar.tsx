/** The search, the collections with their groups, and the other views. */
import type { ComponentChildren } from 'preact'
import { useMemo, useState } from 'preact/hooks'
import { PlainText } from '../view/plain-text.tsx'
import { useDesk } from './desk.ts'
import { titleOf } from './list-names.ts'
import type { Place } from './place.ts'

interface SideBarProps {
  readonly place: Place
  readonly stuckCount: number
  readonly onInternal: (showsInternal: boolean) => void
  readonly onReadAgain: () => void
}

const shownMax = { collections: 100, groups: 12 } as const

export function SideBar({ place, stuckCount, onInternal, onReadAgain }: SideBarProps) {
  const { overview, teamNames, showsInternal, go } = useDesk()
  const [typed, setTyped] = useState('')
  const collections = useMemo(() => {
    const names = [...overview.lists, ...(showsInternal ? overview.internalLists : [])]
    const sought = typed.toLowerCase()
    const isSought = (name: string): boolean =>
      sought === '' || `${name} ${titleOf(name, teamNames)}`.toLowerCase().includes(sought)
    return byCollection(names.filter(isSought))
  }, [overview, teamNames, showsInternal, typed])
  const openList = place.view === 'list' ? place.list : undefined
  const search = (event: Event): void => {
    event.preventDefault()
    go({ view: 'find', id: typed })
    setTyped('')
  }
  return (
    <nav class='console-side' aria-label='Data'>
      <form role='search' onSubmit={search}>
        <input
          class='input'
          type='search'
          aria-label='Find a list, an id or a user'
          placeholder='Find a list, an id or a user'
          autocomplete='off'
          required
          value={typed}
          onInput={({ currentTarget }) => setTyped(currentTarget.value)}
        />
        {typed !== '' && <button class='side-link'>Find this id or user ↵</button>}
      </form>
      <div class='side-lists'>
        <div class='side-head'>
          <h2>Collections</h2>
          <button type='button' class='link-button' onClick={onReadAgain}>
            Read again
          </button>
        </div>
        {collections.length === 0 && <p class='empty'>None.</p>}
        {collections.slice(0, shownMax.collections).map(([name, lists]) => (
          <Collection
            key={name}
            name={name}
            lists={lists}
            open={openList}
            isSought={typed !== ''}
          />
        ))}
        <More count={collections.length - shownMax.collections} />
        {overview.gap !== undefined && <p class='fine'>{overview.gap}</p>}
      </div>
      <div class='side-foot'>
        {overview.teams.length > 0 && (
          <Link to={{ view: 'teams' }} isOpen={place.view === 'teams' || place.view === 'team'}>
            Teams <span class='fine'>{overview.teams.length}</span>
          </Link>
        )}
        <Link to={{ view: 'keys' }} isOpen={place.view === 'keys'}>
          Plain keys
        </Link>
        <Link to={{ view: 'actions' }} isOpen={place.view === 'actions'}>
          Stuck actions {stuckCount > 0 && <span class='tag tag-bad'>{stuckCount}</span>}
        </Link>
        <label class='side-link fine'>
          Show internal keys
          <input
            type='checkbox'
            checked={showsInternal}
            onChange={({ currentTarget }) => onInternal(currentTarget.checked)}
          />
        </label>
      </div>
    </nav>
  )
}

interface CollectionProps {
  readonly name: string
  readonly lists: readonly string[]
  readonly open: string | undefined
  readonly isSought: boolean
}

function Collection({ name, lists, open, isSought }: CollectionProps) {
  const { teamNames } = useDesk()
  const link = (list: string, text: string) => (
    <Link key={list} to={{ view: 'list', list }} isOpen={list === open}>
      <PlainText text={text} />
    </Link>
  )
  if (lists.length === 1 && lists[0] === name) return link(name, name)
  const shown = lists.filter((list, at) => at < shownMax.groups || list === open)
  return (
    <details open={isSought || lists.includes(open ?? '')}>
      <summary class='side-link'>
        <PlainText text={name} />
        <span class='fine'>{lists.length}</span>
      </summary>
      <div class='side-groups'>
        {shown.map(list =>
          link(list, list === name ? '(no group)' : titleOf(list, teamNames).slice(name.length + 1))
        )}
        <More count={lists.length - shown.length} />
      </div>
    </details>
  )
}

interface LinkProps {
  readonly to: Place
  readonly isOpen: boolean
  readonly children: ComponentChildren
}

function Link({ to, isOpen, children }: LinkProps) {
  const { go } = useDesk()
  return (
    <button type='button' class='side-link' aria-current={isOpen} onClick={() => go(to)}>
      {children}
    </button>
  )
}

function More({ count }: { readonly count: number }) {
  return count > 0 ? <p class='fine side-more'>{count} more. Type above to find one.</p> : null
}

function byCollection(lists: readonly string[]): readonly (readonly [string, readonly string[]])[] {
  const collections = new Map<string, string[]>()
  for (const list of lists) {
    const [name = ''] = list.split(':', 1)
    const ofName = collections.get(name) ?? []
    collections.set(name, ofName)
    ofName.push(list)
  }
  return [...collections]
}
