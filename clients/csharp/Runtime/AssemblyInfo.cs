// The tests replay transcripts on the machine, which is internal.

[assembly: System.Runtime.CompilerServices.InternalsVisibleTo("Rookery.Tests")]
