/**
 * Draws and plays programs of people, who visit their group one at a time, and change its roster and
 * its link. It observes only what a user sees, and nothing of how a device stores or moves its data.
 */
import type { Prng } from '../../../src/dynamo/core/prng.ts'
import type { Invite } from '../../../src/entry/public.ts'
import type { PeopleWorld } from '../../stories/people/people-world.ts'
import type { PersonDevice } from '../../stories/people/person-device.ts'
import type { Build } from './build.ts'
import { resultOf, type Observation } from './observation.ts'
import { pickerOf, users, type PersonCall, type Program, type Step, type User } from './program.ts'

const ownCalls = [
  'visit',
  'edit',
  'edit',
  'edit offline',
  'edit offline',
  'rename',
  'link a device',
  'join again'
] as const
const ownersCalls = [
  'remove',
  'remove',
  'hand over to',
  'replace the link',
  'move to another relay'
] as const

export function drawPeople(random: Prng): Program {
  const pick = pickerOf(random)
  const steps: Step[] = []
  let owner: User = 'ada'
  for (let round = 0; round < 2; round++) {
    for (let count = 0; count < 2; count++)
      steps.push({ user: pick(users), kind: 'person', call: pick(ownCalls) })
    // Now and then, somebody who is not the owner tries a call of the owner.
    const user: User = random.below(5) === 0 ? pick(users) : owner
    const call = pick(ownersCalls)
    const id: User = pick(users.filter(other => other !== user))
    steps.push({
      user,
      kind: 'person',
      call,
      ...((call === 'remove' || call === 'hand over to') && { id })
    })
    if (call === 'hand over to' && user === owner) owner = id
  }
  steps.push({ user: pick(users), kind: 'person', call: pick(ownCalls) })
  return { family: 'people', topology: 'mailbox', steps }
}

export async function playPeople(
  build: Build,
  { steps }: Program
): Promise<readonly Observation[]> {
  const world = new build.PeopleWorld('differential')
  const ada = await world.join('ada', world.newInvite(['https://relay.example']), 'owner')
  const { invite } = ada.group
  const devices = { ada, ben: await world.join('ben', invite), cy: await world.join('cy', invite) }
  const player = new PeoplePlayer(build, world, devices)
  const ending = [...users, ...users].map((user): Step => ({ user, kind: 'person', call: 'visit' }))
  for (const [at, step] of [...steps, ...ending].entries())
    if (step.kind === 'person') await player.take(step, at)
  await player.openEachLink(steps.length + ending.length)
  return player.observations
}

class PeoplePlayer {
  readonly observations: Observation[] = []
  readonly #build: Build
  readonly #world: PeopleWorld
  readonly #devices: Record<User, PersonDevice>
  /** The links that anybody has been shown, oldest first. */
  readonly #links: Invite[]

  constructor(build: Build, world: PeopleWorld, devices: Record<User, PersonDevice>) {
    this.#build = build
    this.#world = world
    this.#devices = devices
    this.#links = [devices.ada.group.invite]
  }

  async take(step: PersonCall & Step, at: number): Promise<void> {
    const { user } = step
    const place = { at, user, isOffline: step.call === 'edit offline' }
    const observe = async (
      of: Observation['of'],
      id: string,
      act: () => Promise<unknown>
    ): Promise<void> =>
      void this.observations.push({ ...place, of, id, result: await resultOf(this.#build, act) })
    for (const relay of this.#world.relays.values()) relay.isAway = place.isOffline
    await observe(
      'call',
      'a visit',
      async () => void (await this.#calls(step, `#${at}`)[step.call]())
    )
    const device = this.#devices[user]
    await observe('read', 'the items', async () =>
      this.#world.itemsOf(await this.#world.arrive(device))
    )
    await observe('read', 'the people', async () =>
      (await device.people()).members
        .map(({ name, isOwner, isSelf }) => ({ name, isOwner, isSelf }))
        .toSorted((one, other) => one.name.localeCompare(other.name))
    )
    await observe('read', 'the link', async () => ({
      number: this.#numberOf(device.group.invite),
      relays: device.group.invite.relays,
      isRemoved: this.#build.membershipOf(device.group).link.isRemoved === true
    }))
    await this.#world.closeAll(1000)
  }

  /** A stranger who has found a replaced link must see as little as before. */
  async openEachLink(at: number): Promise<void> {
    for (const [number, link] of this.#links.entries()) {
      const stranger = this.#world.newDevice()
      stranger.add(link)
      const result = await resultOf(this.#build, () => this.#world.visit(stranger))
      this.observations.push({
        at,
        user: 'cy',
        of: 'read',
        id: `a stranger's items under link ${number}`,
        isOffline: false,
        result
      })
    }
  }

  #calls(
    { user, id = user }: PersonCall & Step,
    word: string
  ): Record<PersonCall['call'], () => Promise<unknown>> {
    const [world, device] = [this.#world, this.#devices[user]]
    const change =
      (call: (groupId: string, otherId: string) => Promise<void>) => async (): Promise<void> => {
        await world.arrive(device)
        const other = (await device.people()).members.find(({ name }) => name.startsWith(id))
        await world.settled(call(device.group.id, other?.id ?? ''))
      }
    const edit = async (): Promise<void> => world.add(await world.arrive(device), `${user} ${word}`)
    return {
      visit: async () => undefined,
      edit,
      'edit offline': edit,
      rename: () => world.settled(device.person.setName(`${user} ${word}`)),
      'link a device': async () => (this.#devices[user] = await world.link(device)),
      'join again': async () =>
        (this.#devices[user] = await world.join(
          `new ${user} ${word}`,
          this.#links.at(-1) as Invite
        )),
      'replace the link': change(group => device.person.replaceLink(group)),
      'move to another relay': change(group =>
        device.person.moveToRelays(group, `https://relay-${word.slice(1)}.example`)
      ),
      remove: change((group, other) => device.person.remove(group, other)),
      'hand over to': change((group, other) => device.person.handOver(group, other))
    }
  }

  /** A build may draw other secrets, so a link is known by the order in which it appeared. */
  #numberOf(link: Invite): number {
    const number = this.#links.findIndex(({ secret }) => secret === link.secret)
    return number >= 0 ? number : this.#links.push(link) - 1
  }
}
