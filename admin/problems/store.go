package problems

func (f *finder) store() {
	s := &f.Store
	if s.Unusable != "" {
		f.add("store", true, "Durable grains cannot run on this member: %.200s", s.Unusable)
	}
	if len(s.Failures) == 0 {
		return
	}
	oldest := s.Failures[0]
	if s.Failing == 1 {
		f.add("failing", false, "A message or reminder keeps failing at grain %.120s: %.120s", oldest.Grain, oldest.Error)
		return
	}
	f.add("failing", false, "%d messages and reminders keep failing, the oldest at grain %.120s: %.120s",
		s.Failing, oldest.Grain, oldest.Error)
}
