/**
 * The tour's six stories and the current scene. One button leads through all of them, so that
 * pressing Enter is enough.
 */
import type { Scene } from './commands.ts'
import { chapters } from './setting.ts'

interface TourProps {
  readonly story: number
  readonly scene: Scene | undefined
  readonly onStory: (story: number) => void
  readonly onContinue: () => void
}

export function TourGuide({ story, scene, onStory, onContinue }: TourProps) {
  const next = chapters[story]
  const onward =
    story === 0 ? 'Start the tour' : next === undefined ? 'End the tour' : `Next: ${next.title}`
  return (
    <section class='guide tour' aria-labelledby='tour-heading'>
      <h2 id='tour-heading' class='guide-heading'>
        The paper in six stories
      </h2>
      <ol class='guide-steps'>
        {chapters.map(({ title }, index) => (
          <li key={title}>
            <button
              type='button'
              class={story === index + 1 ? 'guide-step is-current' : 'guide-step'}
              aria-label={title}
              aria-current={story === index + 1 ? 'step' : undefined}
              onClick={() => onStory(index + 1)}
            >
              <span class='guide-number'>{index + 1}</span>
              <span>{title}</span>
            </button>
          </li>
        ))}
      </ol>
      <div class='tour-scene'>
        <button
          type='button'
          class='button button-main'
          onClick={
            scene?.action === undefined
              ? () => onStory(next === undefined ? 0 : story + 1)
              : onContinue
          }
        >
          {scene?.action ?? onward}
        </button>
        <p role='status'>
          {scene?.text ??
            'Take the tour, or press Play and try it yourself: fill the cart, crash its owners, split the network.'}
          {story > 0 && <span class='fine'> §&nbsp;{chapters[story - 1]?.sections}</span>}
        </p>
      </div>
    </section>
  )
}
