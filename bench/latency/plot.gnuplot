# Draws latency.csv of the current directory as latency.svg.
data = "latency.csv"

# The background is transparent, and each color has a contrast of at least 4:1 on both white and near-black.
gray = "#767c85"

set terminal svg size 760,420 font "sans-serif,14" noenhanced
set output "latency.svg"
set datafile separator comma
set title "What atomicity adds to a request, at a round trip of 1 ms" textcolor rgb gray
set xlabel "Called services, each of which updates PostgreSQL" textcolor rgb gray
set ylabel "Added latency in ms" textcolor rgb gray
set xrange [0.8:8.2]
set xtics (1, 2, 4, 8)
set yrange [*<0:*]
set border 3 linecolor rgb gray
set tics nomirror out textcolor rgb gray
set grid linetype 1 linewidth 0.3 linecolor rgb gray
set key top left Left reverse samplen 1.5 textcolor variable
set style data linespoints

plot data using 1:"cpp" linewidth 2 pointtype 7 linecolor rgb "#12897b" title "C++", \
     data using 1:"go" linewidth 2 pointtype 5 linecolor rgb "#2f7fd1" title "Go", \
     data using 1:"java" linewidth 2 pointtype 9 linecolor rgb "#c45f00" title "Java", \
     data using 1:"python" linewidth 2 pointtype 11 linecolor rgb "#a358c9" title "Python", \
     data using 1:"typescript" linewidth 2 pointtype 13 linecolor rgb "#d1477a" title "TypeScript"
