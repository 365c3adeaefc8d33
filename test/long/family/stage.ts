/** Starts what all stories of a run share, plays the story of a seed there, and words the report. */
import { setTimeout } from 'node:timers/promises'
import { startBrowser } from '../../setup/launch.ts'
import { startPushService } from '../../setup/relay/push-service.ts'
import { drawStory } from './draw.ts'
import { endingOf, playStep } from './play.ts'
import type { RelayKind } from './relay.ts'
import { startSite } from './site.ts'
import { describeStep } from './story.ts'
import { World, type Stage } from './world.ts'

export interface StageOptions {
  /** The commit whose pages are tested. @default the working tree */
  readonly build?: string | undefined
  /** A step that takes longer has failed. */
  readonly stepMsMax: number
  /** Gets each step when it has ended. */
  readonly log?: ((line: string) => void) | undefined
}

export interface FamilyStage extends AsyncDisposable {
  /** Resolves to the report of a story that has ended badly, and otherwise to `undefined`. */
  play(seed: number, relay: RelayKind): Promise<string | undefined>
}

const problemsShownMax = 12

export async function startStage(options: StageOptions): Promise<FamilyStage> {
  // Without UDP all traffic takes a device's link, so cutting that link leaves no way out.
  const flags = ['--force-webrtc-ip-handling-policy=disable_non_proxied_udp']
  const [browser, site, service] = await Promise.all([
    startBrowser(flags),
    startSite(options.build),
    startPushService()
  ])
  return {
    play: (seed, relay) => playStory({ browser, site, service }, seed, relay, options),
    [Symbol.asyncDispose]: async () => {
      site.close()
      service.close()
      await browser.close()
    }
  }
}

async function playStory(
  stage: Stage,
  seed: number,
  relay: RelayKind,
  { build, stepMsMax, log }: StageOptions
): Promise<string | undefined> {
  const story = drawStory(seed)
  const world = new World(stage, relay)
  const acts = [
    ...story.steps.map(step => ({ title: describeStep(step), play: () => playStep(world, step) })),
    ...endingOf(world, story)
  ]
  const lines: string[] = []
  for (const [index, { title, play }] of acts.entries()) {
    const [startedAtMs, knownCount] = [performance.now(), world.problems.size]
    const failures = await failuresOf(world, play(), stepMsMax)
    const faults = stage.service.faults.splice(0).map(fault => `a bad push: ${String(fault)}`)
    const problems = [...[...world.problems].slice(knownCount), ...failures, ...faults]
    for (const problem of problems) world.problems.add(problem)
    const line = `${String(index + 1).padStart(4)}. ${title}`
    lines.push(line, ...problems.slice(0, problemsShownMax).map(each => `      PROBLEM ${each}`))
    log?.(`${line} (${Math.round(performance.now() - startedAtMs)} ms)`)
    if (failures.length > 0) break
  }
  const hasProblems = world.problems.size > 0
  await world.close()
  if (!hasProblems) return undefined
  const command = `npm run long -- family --seeds ${seed} --relay ${relay}`
  const replay = build === undefined ? command : `${command} --build ${build}`
  return [`Story ${seed} ends badly:`, ...lines, `Replay it: ${replay}`].join('\n')
}

/** Says why the story cannot go on after this step, if it cannot. */
async function failuresOf(
  world: World,
  step: Promise<void>,
  stepMsMax: number
): Promise<readonly string[]> {
  const ended = new AbortController()
  const outcome = await Promise.race([
    step.then(
      () => [],
      (error: unknown) => [error instanceof Error ? error.message : String(error)]
    ),
    setTimeout(stepMsMax, undefined, { signal: ended.signal })
  ])
  ended.abort()
  return outcome ?? [`the step has not ended in ${stepMsMax / 1000} s`, ...(await world.awaited())]
}
