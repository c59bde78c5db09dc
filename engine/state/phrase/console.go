package phrase

// Why a console has to end.
var (
	ConsoleExpired = with1[int]("console_expired", "it has been open for %s hours: use a job for longer work")
	ConsoleDrained = with1[string]("console_drained", "node %s is being drained")
	ConsoleInWay   = with1[string]("console_in_way", "volume %s is being moved, copied or replaced")
	ConsoleWriter  = with1[string]("console_writer", "%s may no longer have several writers")
)
