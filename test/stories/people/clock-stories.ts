/**
 * The story of a run with roles (`roles-run.ts`) in which the devices' dates are wrong, while the
 * relays' are right. An invitation must last exactly as long as its maker has said.
 */
import { dayMs } from '../visits/visit-profile.ts'
import { invite, nowMs, tryInvitation, welcomeGuest } from './invitation-stories.ts'
import type { RolesStage } from './roles-stage.ts'

const skewsMs = [-400, -20, -1, 1, 20, 400].map(days => days * dayMs)

/** Owners invite and visit with wrong dates. Then a guest with a wrong date comes, or comes late. */
export async function inviteWithWrongClocks(stage: RolesStage): Promise<void> {
  const { model, world } = stage
  const clocks = model.owners.flatMap(({ devices }) => devices.map(({ clock }) => clock))
  const setWrong = (): void => clocks.forEach(clock => (clock.wallSkewMs = stage.pick(skewsMs)))
  setWrong()
  const invitation = await invite(stage)
  const leftMs = invitation.expiresAtMs - nowMs(stage)
  if (leftMs < dayMs || leftMs > 90 * dayMs)
    return stage.fail(`OUTDATED: a wrong date has moved the expiry for ${invitation.name}`)
  setWrong()
  await stage.visit(stage.pick(model.owners))
  await world.closeAll(1000)
  for (const clock of clocks) clock.wallSkewMs = 0
  stage.record('invited with a wrong date', invitation.inviter)
  if (leftMs > 2 * dayMs) return welcomeGuest(stage, invitation, stage.pick(skewsMs))
  await world.closeAll(leftMs + 1000)
  await tryInvitation(stage, invitation, stage.pick(skewsMs))
}
