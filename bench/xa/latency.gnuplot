# Draws latency.csv of the current directory as latency.svg.
data = "latency.csv"

# The background is transparent, and each color has a contrast of at least 4:1 on both white and near-black.
gray = "#767c85"

set terminal svg size 760,420 font "sans-serif,14" noenhanced
set output "latency.svg"
set datafile separator comma
set title "A request that updates PostgreSQL in two services" textcolor rgb gray
set xlabel "Round-trip time between hosts in ms" textcolor rgb gray
set ylabel "Median latency in ms" textcolor rgb gray
set xrange [0:2.05]
set yrange [0:*]
set border 3 linecolor rgb gray
set tics nomirror out textcolor rgb gray
set grid linetype 1 linewidth 0.3 linecolor rgb gray
set key top left Left reverse samplen 1.5 textcolor variable
set style data linespoints

plot data using 1:"vow_ms" linewidth 2 pointtype 7 linecolor rgb "#12897b" title "Vow", \
     data using 1:"floor_ms" linewidth 2 pointtype 5 linecolor rgb "#a358c9" title "Bare two-phase commit, without recovery", \
     data using 1:"plain_ms" linewidth 2 pointtype 9 linecolor rgb "#c45f00" title "Two plain commits, not atomic"
