/** Runs one simulation off the main thread, one command at a time. */
import type { Scene, WorkerCommand, WorkerReply } from './commands.ts'
import { startSimulation, type Simulation } from './simulation.ts'
import { tell, type Story } from './tour.ts'

let simulation: Simulation | undefined
let story: Story | undefined
let scene: Scene | undefined
let queue = Promise.resolve()

async function answer(command: WorkerCommand): Promise<WorkerReply> {
  if (command.kind === 'begin') {
    simulation = await startSimulation(command.setting)
    story = tell(command.setting.story, simulation)
  }
  if (simulation === undefined) throw new Error('the simulation has not begun')
  if (command.kind === 'begin' || command.kind === 'continue')
    scene = (await story?.next())?.value ?? scene
  else {
    // After a change by hand the story's next words might be false.
    if (!['select', 'step', 'run'].includes(command.kind)) story = scene = undefined
    await simulation.perform(command)
  }
  return { snapshot: await simulation.snapshot(), scene }
}

addEventListener('message', ({ data }: MessageEvent<WorkerCommand>) => {
  queue = queue
    .then(() => answer(data))
    .catch((error: unknown): WorkerReply => ({
      failure: error instanceof Error ? error.message : String(error)
    }))
    .then(reply => postMessage(reply))
})
