/** The teams, and who belongs to one. */
import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import { PlainText } from '../view/plain-text.tsx'
import { useReading, type Team } from './command.ts'
import { followEveryMs, useDesk } from './desk.ts'
import { teamOf, titleOf } from './list-names.ts'
import { Problem } from './parts.tsx'
import type { Place } from './place.ts'

const shownMax = 200

export function TeamsView() {
  const { teams } = useDesk().overview
  const [typed, setTyped] = useState('')
  const found = teams.filter(({ id, name }) =>
    `${name} ${id}`.toLowerCase().includes(typed.toLowerCase())
  )
  return (
    <>
      <div class='view-head'>
        <h2>Teams</h2>
        <input
          class='input'
          type='search'
          aria-label='Find a team'
          placeholder='Find a team'
          autocomplete='off'
          value={typed}
          onInput={({ currentTarget }) => setTyped(currentTarget.value)}
        />
      </div>
      {found.length === 0 ? (
        <p class='view-empty'>No team has that name.</p>
      ) : (
        <TeamLinks title='By name' teams={found} />
      )}
    </>
  )
}

export function TeamLinks({
  title,
  teams
}: {
  readonly title: string
  readonly teams: readonly Team[]
}) {
  const links = teams.map(({ id, name, role }) => ({
    to: { view: 'team', team: id } as const,
    text: name,
    aside: role === undefined ? <code class='fine'>{id}</code> : <Role role={role} />
  }))
  return <Links title={title} links={links} />
}

export function TeamView({ team }: { readonly team: string }) {
  const { overview, teamNames, revision } = useDesk()
  const { answer, refused } = useReading('team', { id: team }, revision, followEveryMs)
  const members = (answer?.members ?? []).map(({ user, role }) => ({
    to: { view: 'find', id: user } as const,
    text: user,
    aside: <Role role={role} />
  }))
  const lists = overview.lists
    .filter(list => teamOf(list) === team)
    .map(list => ({ to: { view: 'list', list } as const, text: titleOf(list, teamNames) }))
  return (
    <>
      <div class='view-head'>
        <h2>
          <PlainText text={teamNames.get(team) ?? 'A team'} />
        </h2>
        <code class='fine'>{team}</code>
      </div>
      <Problem refused={refused} />
      <div class='side-by-side'>
        {answer !== undefined && <Links title='Members' links={members} most={Infinity} />}
        <Links title='Lists' links={lists} />
      </div>
    </>
  )
}

function Role({ role }: { readonly role: string }) {
  return (
    <span class='tag'>
      <PlainText text={role} />
    </span>
  )
}

interface LinksProps {
  readonly title: string
  readonly links: readonly {
    readonly to: Place
    readonly text: string
    readonly aside?: ComponentChildren
  }[]
  readonly most?: number
}

function Links({ title, links, most = shownMax }: LinksProps) {
  const { go } = useDesk()
  return (
    <section class='panel links' aria-label={title}>
      <div class='side-head'>
        <h2>{title}</h2>
        <span class='fine'>
          {links.length > most ? `${most} of ${links.length}` : links.length}
        </span>
      </div>
      {links.slice(0, most).map(({ to, text, aside }) => (
        <button key={JSON.stringify(to)} type='button' class='side-link' onClick={() => go(to)}>
          <PlainText text={text} />
          {aside}
        </button>
      ))}
    </section>
  )
}
