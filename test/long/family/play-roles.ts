/**
 * Plays the steps with invitations, lockouts and unsent edits. The calls that
 * change the link are played by `changeLink` in `play.ts`.
 */
import { personOf, type Step } from './story.ts'
import type { World } from './world.ts'

export const rolePlayers = {
  async lookAtPeople(world: World, step: Step<'lookAtPeople'>): Promise<void> {
    const tab = await world.openTab(step)
    await world.sync(tab)
    await world.untilListed(tab)
    await world.closeTabs([tab])
  },

  async renewLink(world: World, step: Step<'renewLink'>): Promise<void> {
    const tab = await world.openTab(step)
    if (step.guest !== undefined) world.ledger.roleChanged(step.guest, 'owner')
    // Only the last release makes a new link for a guest who becomes an owner.
    if (step.guest === undefined || step.app === 'released')
      await tab.call('untilPastLinks', world.clusters)
    await world.takeLinkFrom(tab)
    await world.untilListed(tab)
    await world.syncAndClose(tab)
  },

  async takeInvitation(world: World, step: Step<'takeInvitation'>): Promise<void> {
    const invitation = world.ledger.people.invitationOf(personOf(step.device))
    const tab = await world.openTab(step)
    const refusal = await tab.call('openInvitation', invitation.link)
    if (refusal !== undefined) throw new Error(`an open invitation is said to be ${refusal}`)
    invitation.ending = 'used'
    // An invited owner is a member until an owner's next visit.
    world.ledger.joinedAsGuest(step.device, invitation.role === 'viewer' ? 'viewer' : 'member')
    await world.syncAndClose(tab)
  },

  async withdraw(world: World, step: Step<'withdraw'>): Promise<void> {
    const invitation = world.ledger.people.invitationOf(step.person)
    const tab = await world.openTab(step)
    await world.catchUp(tab)
    await tab.call('withdraw', invitation.id)
    invitation.ending = 'withdrawn'
    await world.syncAndClose(tab)
  },

  async tryInvitation(world: World, { person }: Step<'tryInvitation'>): Promise<void> {
    const { link, ending } = world.ledger.people.invitationOf(person)
    const tab = await world.openTab({ device: "A stranger's phone", app: 'plain' })
    const refusal = await tab.call('openInvitation', link)
    if (refusal === undefined) throw new Error(`an invitation that is ${ending} lets a stranger in`)
    if (refusal !== ending)
      world.problems.add(`an invitation is ${ending}, and said to be ${refusal}`)
    await world.closeTabs([tab])
  },

  async askForLockout(world: World, step: Step<'askForLockout'>): Promise<void> {
    const tab = await world.openTab(step)
    await world.sync(tab)
    const code = await tab.call('lockOut')
    if (code === undefined) throw new Error('the group has no lockoutCode')
    world.lockoutCode = code
    await world.closeTabs([tab])
  },

  async settleEdits(world: World, { owner, ...step }: Step<'settleEdits'>): Promise<void> {
    const { ledger } = world
    const tab = await world.openTab(step)
    await world.sync(tab)
    const { edits, file } = await tab.call('unsentEdits')
    for (const each of ledger.unsentProblems(step.device, edits, false)) world.problems.add(each)
    if (owner === undefined) await tab.call('discardEdits')
    await world.closeTabs([tab])
    if (owner === undefined) return ledger.discarded(step.device, edits)
    const ownersTab = await world.openTab(owner)
    await world.sync(ownersTab)
    ledger.accepted(step.device, owner.device, await ownersTab.call('acceptEdits', file))
    for (const each of ledger.previewProblems(step.device)) world.problems.add(each)
    await world.syncAndClose(ownersTab)
  }
}

/** Nobody loses an edit silently. All devices have synced, and each has one open tab. */
export async function checkUnsentEdits(world: World): Promise<void> {
  for (const tab of world.tabs) {
    const { edits } = await tab.call('unsentEdits')
    for (const each of world.ledger.unsentProblems(tab.device.name, edits, true))
      world.problems.add(each)
  }
}
