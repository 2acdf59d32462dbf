/**
 * The browser script. It applies updates from the event stream and shows a warning when they stop.
 * Without it the page is complete but static.
 */
export const SCRIPT = `(() => {
  'use strict';
  const $ = (id) => document.getElementById(id);
  const live = $('live'), words = $('live-words'), said = $('said');
  const STALE_MS = 5000, RETRY_MS = 3000, FLASH_MS = 2500, MOST_SAID = 4;
  let heardAt = performance.now(), source = null, state = 'still';

  // Changes what differs and nothing else: so texts stay selected, and what somebody has opened stays open.
  function renew(old, fresh) {
    if (old.isEqualNode(fresh)) return;
    if (old.nodeType === Node.TEXT_NODE) { old.data = fresh.data; return; }
    for (const { name, value } of fresh.attributes) old.setAttribute(name, value);
    for (const name of old.getAttributeNames()) if (name !== 'open' && !fresh.hasAttribute(name)) old.removeAttribute(name);
    const wanted = [...fresh.childNodes];
    for (const [index, child] of wanted.entries()) {
      const there = old.childNodes[index] || null;
      // Cards and pods have an id, and are the same wherever they go.
      const same = child.id ? $(child.id) : there;
      const kept = same?.nodeName === child.nodeName && same.id === child.id ? same : child;
      if (kept !== child) renew(kept, child);
      if (kept !== there) old.insertBefore(kept, there);
    }
    while (old.childNodes.length > wanted.length) old.lastChild.remove();
  }

  const news = () => new Map([...document.querySelectorAll('[data-news]')].map((one) => [one, one.dataset.news]));

  function show(parts) {
    const before = news(), active = document.activeElement;
    for (const [id, markup] of Object.entries(parts)) {
      const template = document.createElement('template');
      template.innerHTML = markup;
      renew($(id), template.content.firstElementChild);
    }
    // It may have been moved.
    if (document.activeElement !== active) active.focus({ preventScroll: true });
    const changed = [...news()].filter(([one, text]) => text && before.has(one) && before.get(one) !== text);
    const isStill = matchMedia('(prefers-reduced-motion: reduce)').matches;
    for (const [one] of changed) if (!isStill && one.matches('.card')) one.animate({ boxShadow: ['0 0 0 4px var(--link)', 'none'] }, FLASH_MS);
    const texts = changed.map(([, text]) => text);
    // More can't be listened to at a time.
    const more = texts.splice(MOST_SAID).length;
    if (texts.length > 0) said.textContent = texts.join(' ') + (more > 0 ? ' and ' + more + ' more changes.' : '');
  }

  function tell(next, text) {
    if (state !== next && (next === 'stale' || state === 'stale')) said.textContent = text;
    if (state !== next) live.dataset.state = state = next;
    if (words.textContent !== text) words.textContent = text;
  }

  function check() {
    const silentMs = performance.now() - heardAt;
    if (silentMs < STALE_MS) return;
    tell('stale', 'Not live: nothing heard for ' + (silentMs < 60000 ? Math.floor(silentMs / 5000) * 5 + ' s' : Math.floor(silentMs / 60000) + ' min'));
  }

  function follow() {
    source = new EventSource('events' + location.search);
    source.onmessage = ({ data }) => {
      heardAt = performance.now();
      show(JSON.parse(data));
      tell('live', 'Live');
    };
    source.onerror = () => {
      if (source.readyState !== EventSource.CLOSED) return;
      source = null;
      setTimeout(() => { if (!source) follow(); }, RETRY_MS);
    };
  }

  follow();
  setInterval(check, 1000);
  addEventListener('pagehide', () => source?.close());
  addEventListener('pageshow', (event) => { if (event.persisted) follow(); });
})();`;
