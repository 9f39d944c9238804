// What the pointer is about to click stays under it, although the banner and the panels above it grow and shrink.

const main = document.getElementById('main');
const targets = '#picture:hover, #panels button:hover';

let padding = 0; // above the content, where the page cannot scroll up any further

// steadily runs draw, and scrolls by as much as that has moved the pointer's target.
export function steadily(draw) {
  const target = document.querySelector(targets), top = () => target.getBoundingClientRect().top;
  const before = target && top();
  draw();
  if (target?.checkVisibility()) {
    const moved = top() - before, unpadded = Math.min(padding, Math.max(0, moved));
    if (moved !== unpadded) scrollBy({top: moved - unpadded, behavior: 'instant'});
    padding += Math.max(0, before - top()) - unpadded;
  } else {
    padding = 0;
  }
  main.style.marginTop = padding ? padding + 'px' : '';
}
