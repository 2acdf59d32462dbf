/**
 * The status page's browser script. It applies updates from the event stream and shows a warning when they stop.
 * Without it the page is complete but static.
 *
 * An update maps element ids to their new HTML. If it changes an element's `data-announcement`, the new text is
 * announced to screen readers.
 */
export const SCRIPT = `(() => {
  'use strict';
  const $ = (id) => document.getElementById(id);
  const live = $('live'), statusText = $('live-status'), announcer = $('announcer');
  const STALE_MS = 5000, RETRY_MS = 3000, FLASH_MS = 2500, MAX_ANNOUNCEMENTS = 4;
  let lastEventAt = performance.now(), source = null, state = 'static';

  // Patches only what differs, so that text selections and open details elements survive an update.
  function patch(current, fresh) {
    if (current.isEqualNode(fresh)) return;
    if (current.nodeType === Node.TEXT_NODE) { current.data = fresh.data; return; }
    for (const { name, value } of fresh.attributes) current.setAttribute(name, value);
    for (const name of current.getAttributeNames()) if (name !== 'open' && !fresh.hasAttribute(name)) current.removeAttribute(name);
    const wanted = [...fresh.childNodes];
    for (const [index, child] of wanted.entries()) {
      const existing = current.childNodes[index] || null;
      // Cards and pod rows are matched by id, even if their position changes.
      const same = child.id ? $(child.id) : existing;
      const kept = same?.nodeName === child.nodeName && same.id === child.id ? same : child;
      if (kept !== child) patch(kept, child);
      if (kept !== existing) current.insertBefore(kept, existing);
    }
    while (current.childNodes.length > wanted.length) current.lastChild.remove();
  }

  const getAnnouncements = () => new Map([...document.querySelectorAll('[data-announcement]')].map((element) => [element, element.dataset.announcement]));

  function applyUpdate(parts) {
    const before = getAnnouncements(), active = document.activeElement;
    for (const [id, markup] of Object.entries(parts)) {
      const template = document.createElement('template');
      template.innerHTML = markup;
      patch($(id), template.content.firstElementChild);
    }
    // Moving an element drops its focus.
    if (document.activeElement !== active) active.focus({ preventScroll: true });
    const changed = [...getAnnouncements()].filter(([element, text]) => text && before.has(element) && before.get(element) !== text);
    const reducesMotion = matchMedia('(prefers-reduced-motion: reduce)').matches;
    for (const [element] of changed) if (!reducesMotion && element.matches('.card')) element.animate({ boxShadow: ['0 0 0 4px var(--link)', 'none'] }, FLASH_MS);
    const texts = changed.map(([, text]) => text);
    // Limit how much a screen reader announces at once.
    const more = texts.splice(MAX_ANNOUNCEMENTS).length;
    if (texts.length > 0) announcer.textContent = texts.join(' ') + (more > 0 ? ' and ' + more + ' more changes.' : '');
  }

  function setStatus(next, text) {
    if (state !== next && (next === 'stale' || state === 'stale')) announcer.textContent = text;
    if (state !== next) live.dataset.state = state = next;
    if (statusText.textContent !== text) statusText.textContent = text;
  }

  function checkStale() {
    const silentMs = performance.now() - lastEventAt;
    if (silentMs < STALE_MS) return;
    setStatus('stale', 'Not live: nothing heard for ' + (silentMs < 60000 ? Math.floor(silentMs / 5000) * 5 + ' s' : Math.floor(silentMs / 60000) + ' min'));
  }

  function connect() {
    source = new EventSource('events' + location.search);
    source.onmessage = ({ data }) => {
      lastEventAt = performance.now();
      applyUpdate(JSON.parse(data));
      setStatus('live', 'Live');
    };
    source.onerror = () => {
      if (source.readyState !== EventSource.CLOSED) return;
      source = null;
      setTimeout(() => { if (!source) connect(); }, RETRY_MS);
    };
  }

  connect();
  setInterval(checkStale, 1000);
  addEventListener('pagehide', () => source?.close());
  addEventListener('pageshow', (event) => { if (event.persisted) connect(); });
})();`;
