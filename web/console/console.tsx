/** The console of `dynamesh browse`: lists at the left, a table at the right, and an entry on top. */
import { useEffect, useMemo, useState } from 'preact/hooks'
import { usePass } from '../model/pass.ts'
import { visibleText } from '../model/plain-text.ts'
import { Mark } from '../view/mark.tsx'
import { ActionsView } from './actions-view.tsx'
import { useReading, type Overview } from './command.ts'
import { DeskContext, followEveryMs, type Desk, type Wanted } from './desk.ts'
import { EntrySheet } from './entry-sheet.tsx'
import { FoundView } from './found-view.tsx'
import { ListView } from './list-view.tsx'
import { Problem } from './parts.tsx'
import { usePlace, type Place } from './place.ts'
import { SideBar } from './side-bar.tsx'
import { TeamsView, TeamView } from './teams-view.tsx'

const wordsShownMs = 8000

export function Console() {
  usePass()
  // Finding all lists takes a while in a large app, so it is done only when asked for.
  const [readings, setReadings] = useState(0)
  const { answer, refused } = useReading('overview', {}, readings)
  const readAgain = (): void => setReadings(count => count + 1)
  if (answer !== undefined) return <Shell overview={answer} onReadAgain={readAgain} />
  return (
    <main class='plain-screen' aria-busy={refused === undefined}>
      <Mark />
      <h1>{refused === undefined ? 'Reading the lists' : 'The console cannot start'}</h1>
      <Problem refused={refused} onRetry={readAgain} />
    </main>
  )
}

function Shell(props: { readonly overview: Overview; readonly onReadAgain: () => void }) {
  const { overview, onReadAgain } = props
  const [chosen, setPlace] = usePlace()
  const [wanted, open] = useState<Wanted>()
  const [showsInternal, setShowsInternal] = useState(false)
  const [isMenuOpen, setMenuOpen] = useState(false)
  const [{ revision, words }, setChange] = useState({ revision: 0, words: '' })
  const actions = useReading('actions', {}, revision, followEveryMs)
  const [first] = useState(overview.lists[0])
  const place: Place =
    chosen ?? (first === undefined ? { view: 'keys' } : { view: 'list', list: first })
  const teamNames = useMemo(
    () => new Map(overview.teams.map(({ id, name }) => [id, name])),
    [overview]
  )
  const desk: Desk = {
    overview,
    teamNames,
    showsInternal,
    revision,
    open,
    go: next => (setPlace(next), setMenuOpen(false)),
    changed: said => setChange(last => ({ revision: last.revision + 1, words: said }))
  }
  const cluster = visibleText(overview.cluster)
  useEffect(() => void (document.title = `${cluster} · dynamesh`), [cluster])
  useEffect(() => {
    const timer = setTimeout(() => setChange(last => ({ ...last, words: '' })), wordsShownMs)
    return () => clearTimeout(timer)
  }, [revision])
  return (
    <DeskContext.Provider value={desk}>
      <div class='console' data-menu={isMenuOpen ? 'open' : 'closed'}>
        <header class='console-top'>
          <h1 class='brand'>
            <Mark />
            <bdi>{cluster}</bdi>
          </h1>
          <span
            class={overview.mayEdit ? 'tag tag-warn' : 'tag'}
            title={overview.mayEdit ? 'Changes reach all users.' : 'Start it with --edit to write.'}
          >
            {overview.mayEdit ? 'Editing live data' : 'Read only'}
          </span>
          <button
            type='button'
            class='button button-small menu-button'
            aria-expanded={isMenuOpen}
            onClick={() => setMenuOpen(!isMenuOpen)}
          >
            Menu
          </button>
        </header>
        <SideBar
          place={place}
          stuckCount={actions.answer?.stuck.length ?? 0}
          onInternal={setShowsInternal}
          onReadAgain={onReadAgain}
        />
        <main class='console-main'>
          {place.view === 'actions' ? (
            <ActionsView reading={actions} />
          ) : (
            <View key={JSON.stringify(place)} place={place} />
          )}
        </main>
        <output class='toast'>{words}</output>
        {wanted !== undefined && <EntrySheet wanted={wanted} onClose={() => open(undefined)} />}
      </div>
    </DeskContext.Provider>
  )
}

function View({ place }: { readonly place: Place }) {
  if (place.view === 'find') return <FoundView id={place.id} />
  if (place.view === 'team') return <TeamView team={place.team} />
  if (place.view === 'teams') return <TeamsView />
  return <ListView list={place.view === 'list' ? place.list : undefined} />
}
